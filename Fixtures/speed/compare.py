#!/usr/bin/env python3
"""Compares two builds of redlock-bench, and exits with 1 if a figure of the new one is shown to be worse.

In each turn, both builds run a workload with --quick, and every second turn reverses their order. Absolute values vary
too much for one turn to say anything, so each figure gets the geometric mean of its ratios over all turns, with a 95 %
confidence interval. A figure is undecided while that interval includes the tolerance; more turns narrow it.

A figure that is zero or absent in some turn has no ratio, so its values are listed. It counts as worse if it is so in
every turn.

Among hundreds of figures, chance makes a few look worse. Confirm those with a new FOLDER and --only.
"""

import argparse
import hashlib
import json
import math
import statistics
import subprocess
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

# A figure may be worse by this factor.
TOLERANCE = 1.05
# The quantities of redlock-bench for which more is better, besides those that are counted per second.
FAIRNESS = {"fewest holds of a task", "fewest to most holds", "share of clients served"}
# These follow from the settings and from other figures, so neither direction is better.
NEUTRAL = {"most holds of a task", "extensions"}


@dataclass(frozen=True)
class Figure:
    workload: str
    circumstances: str
    quantity: str
    unit: str

    @property
    def is_more_better(self) -> bool:
        return self.unit == "/s" or self.quantity in FAIRNESS


# The old and the new value of a figure in one turn. None if that build does not report it.
Pair = tuple[float | None, float | None]


@dataclass(frozen=True)
class Change:
    """The factor by which a figure is worse in the new build, and its confidence interval."""

    figure: Figure
    turns: int
    factor: float
    low: float
    high: float

    @property
    def verdict(self) -> str:
        if self.low > TOLERANCE:
            return "worse"
        return "within" if self.high <= TOLERANCE else "undecided"


def student_t(degrees: int) -> float:
    """The 97.5th percentile of Student's t distribution: from a table, and then by the Cornish-Fisher expansion."""
    if degrees <= 4:
        return [12.706, 4.303, 3.182, 2.776][degrees - 1]
    return 1.96 + 2.373 / degrees + 2.823 / degrees**2 + 2.556 / degrees**3


def change(figure: Figure, pairs: list[Pair]) -> Change | None:
    """Summarizes the turns. Returns None if there are fewer than two, or if one of them has no ratio."""
    sign = -1 if figure.is_more_better else 1
    logarithms = [sign * math.log(new / old) for old, new in pairs if old and new and new / old > 0]
    turns = len(logarithms)
    if turns < max(2, len(pairs)):
        return None
    mean = statistics.fmean(logarithms)
    margin = student_t(turns - 1) * statistics.stdev(logarithms) / math.sqrt(turns)
    return Change(figure, turns, math.exp(mean), math.exp(mean - margin), math.exp(mean + margin))


def is_always_worse(figure: Figure, pairs: list[Pair]) -> bool:
    """Judges a figure without a ratio. One that only the old build reports is worse, because it could hide anything."""

    def is_worse(old: float | None, new: float | None) -> bool:
        if old is None or new is None:
            return new is None
        return new < old if figure.is_more_better else new > old

    return len(pairs) >= 2 and all(is_worse(old, new) for old, new in pairs)


def parse(report: str, source: str, remedy: str) -> dict[Figure, float]:
    try:
        return {
            Figure(row["workload"], row["circumstances"], row["quantity"], row["unit"]): float(row["value"]["median"])
            for row in json.loads(report)["figures"]
            if row["quantity"] not in NEUTRAL
        }
    except (ValueError, KeyError, TypeError):
        raise ValueError(f"{source} is no report of redlock-bench; {remedy}") from None


def read_pairs(folder: Path) -> dict[Figure, list[Pair]]:
    pairs: dict[Figure, list[Pair]] = {}
    for report in sorted(folder.glob("*.old.json")):
        partner = report.with_name(report.name.replace(".old.", ".new."))
        if not partner.exists():
            continue
        old, new = (parse(each.read_text(), str(each), "name a new folder") for each in [report, partner])
        for figure in old | new:
            pairs.setdefault(figure, []).append((old.get(figure), new.get(figure)))
    return pairs


def claim(folder: Path, builds: dict[str, Path]) -> None:
    """Ties the folder to these two builds, so that turns of different ones are never mixed."""
    digests = "".join(f"{name} {hashlib.sha256(path.read_bytes()).hexdigest()}\n" for name, path in builds.items())
    record = folder / "builds.txt"
    if record.exists() and record.read_text() != digests:
        raise ValueError(f"{folder} has the turns of other builds; name a new folder")
    folder.mkdir(parents=True, exist_ok=True)
    record.write_text(digests)


def run_turn(folder: Path, builds: dict[str, Path], workload: str, turn: int) -> None:
    """Runs both builds, unless the folder has that turn. Half a turn is repeated, because its runs must be adjacent."""
    reports = {name: folder / f"{workload}.{turn}.{name}.json" for name in builds}
    if all(report.exists() for report in reports.values()):
        return
    print(f"turn {turn}: {workload}", file=sys.stderr)
    outputs: dict[str, str] = {}
    for name in sorted(builds, reverse=turn % 2 == 1):
        command = [str(builds[name]), "--quick", "--json", "--only", workload]
        result = subprocess.run(command, capture_output=True, text=True)
        if result.returncode != 0:
            raise OSError(f"{' '.join(command)} ended with {result.returncode}:\n{result.stderr.strip()}")
        parse(result.stdout, f"the output of {builds[name]}", "name a build of redlock-bench")
        outputs[name] = result.stdout
    for name, output in outputs.items():
        reports[name].write_text(output)


def show(changes: list[Change], uncompared: dict[Figure, list[Pair]]) -> None:
    verdicts = [each.verdict for each in changes]
    for figure, pairs in uncompared.items():
        verdicts.append("worse" if is_always_worse(figure, pairs) else "no ratio")
        print(f"{verdicts[-1]:9}  {figure.workload} {figure.circumstances}: {figure.quantity}, old and new: {pairs}")
    for each in changes:
        figure = each.figure
        interval = f"{each.factor:.2f} ({each.low:.2f} to {each.high:.2f}, {each.turns} turns)"
        print(f"{each.verdict:9}  {interval}  {figure.workload} {figure.circumstances}: {figure.quantity}")
    counts = ", ".join(f"{verdicts.count(each)} {each}" for each in ["worse", "undecided", "within", "no ratio"])
    print(f"{counts}. A factor above 1 is worse, and up to {TOLERANCE} is tolerated.")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old", metavar="OLD", help="the path of the earlier redlock-bench")
    parser.add_argument("new", metavar="NEW", help="the path of the later one")
    parser.add_argument("folder", metavar="FOLDER", type=Path, help="keeps the reports; the result covers all of them")
    parser.add_argument("--only", default="W0", help="the workloads to run, separated by commas (W0)")
    parser.add_argument("--turns", type=int, default=10, help="how many turns each should have (10); 0 only reports")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    arguments = parser.parse_args()
    builds = {"old": Path(arguments.old).absolute(), "new": Path(arguments.new).absolute()}
    try:
        if arguments.turns > 0:
            claim(arguments.folder, builds)
        for turn in range(1, arguments.turns + 1):
            for workload in arguments.only.upper().replace(",", " ").split():
                run_turn(arguments.folder, builds, workload, turn)
        pairs = read_pairs(arguments.folder)
    except (OSError, ValueError) as error:
        parser.error(str(error))
    if all(len(values) < 2 for values in pairs.values()):
        parser.error(f"no figure in {arguments.folder} has two turns; check the folder, or run with --turns 2 or more")
    summaries = {figure: change(figure, values) for figure, values in pairs.items()}
    changes = sorted((each for each in summaries.values() if each), key=lambda each: -each.factor)
    uncompared = {figure: pairs[figure] for figure, each in summaries.items() if each is None}
    if arguments.json:
        rows = [asdict(each) | {"verdict": each.verdict} for each in changes]
        others = [
            asdict(figure) | {"pairs": values, "worse": is_always_worse(figure, values)}
            for figure, values in uncompared.items()
        ]
        print(json.dumps({"changes": rows, "uncompared": others}, indent=2))
    else:
        show(changes, uncompared)
    is_worse = any(each.verdict == "worse" for each in changes)
    return 1 if is_worse or any(is_always_worse(figure, values) for figure, values in uncompared.items()) else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
