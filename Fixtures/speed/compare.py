#!/usr/bin/env python3
"""Compares two builds of redlock-bench, and exits with 1 if a figure of the new one is shown to be worse.

In each turn, both builds run a workload with --quick, and every second turn reverses their order. Absolute values vary
too much for one turn to say anything, so each figure gets the geometric mean of its ratios over all turns, with a 95 %
confidence interval. A figure is undecided while that interval includes the tolerance; more turns narrow it.

Among hundreds of figures, chance makes a few look worse. Confirm those with a new FOLDER and --only.
"""

import argparse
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
FAIRNESS = {"fewest holds of a task", "fewest to most holds"}
# These follow from the settings and from other figures, so neither direction is better.
NEUTRAL = {"most holds of a task", "extensions"}


@dataclass(frozen=True)
class Figure:
    workload: str
    circumstances: str
    quantity: str
    unit: str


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


def change(figure: Figure, pairs: list[tuple[float, float]]) -> Change | None:
    """Summarizes the old and the new value of each turn. Returns None if fewer than two turns have a ratio."""
    sign = -1 if figure.unit == "/s" or figure.quantity in FAIRNESS else 1
    logarithms = [sign * math.log(new / old) for old, new in pairs if old > 0 and new > 0]
    turns = len(logarithms)
    if turns < 2:
        return None
    mean = statistics.fmean(logarithms)
    margin = student_t(turns - 1) * statistics.stdev(logarithms) / math.sqrt(turns)
    return Change(figure, turns, math.exp(mean), math.exp(mean - margin), math.exp(mean + margin))


def read(report: Path) -> dict[Figure, float]:
    return {
        Figure(row["workload"], row["circumstances"], row["quantity"], row["unit"]): row["value"]["median"]
        for row in json.loads(report.read_text())["figures"]
        if row["quantity"] not in NEUTRAL
    }


def read_pairs(folder: Path) -> dict[Figure, list[tuple[float, float]]]:
    """The old and the new value of each turn, for the figures that both builds report."""
    pairs: dict[Figure, list[tuple[float, float]]] = {}
    for report in sorted(folder.glob("*.old.json")):
        partner = report.with_name(report.name.replace(".old.", ".new."))
        if not partner.exists():
            continue
        new = read(partner)
        for figure, value in read(report).items():
            if figure in new:
                pairs.setdefault(figure, []).append((value, new[figure]))
    return pairs


def run_turn(folder: Path, builds: dict[str, str], workload: str, turn: int) -> None:
    """Runs both builds, unless the folder has that turn. Half a turn is repeated, because its runs must be adjacent."""
    reports = {name: folder / f"{workload}.{turn}.{name}.json" for name in builds}
    if all(report.exists() for report in reports.values()):
        return
    print(f"turn {turn}: {workload}", file=sys.stderr)
    outputs: dict[str, str] = {}
    for name in sorted(builds, reverse=turn % 2 == 1):
        command = [builds[name], "--quick", "--json", "--only", workload]
        result = subprocess.run(command, capture_output=True, text=True)
        if result.returncode != 0:
            raise OSError(f"{' '.join(command)} ended with {result.returncode}; run it alone to see why")
        outputs[name] = result.stdout
    for name, output in outputs.items():
        reports[name].write_text(output)


def show(changes: list[Change], uncompared: list[Figure]) -> None:
    for each in changes:
        figure = each.figure
        interval = f"{each.factor:.2f} ({each.low:.2f} to {each.high:.2f}, {each.turns} turns)"
        print(f"{each.verdict:9}  {interval}  {figure.workload} {figure.circumstances}: {figure.quantity}")
    for figure in uncompared:
        print(f"no ratio   {figure.workload} {figure.circumstances}: {figure.quantity}")
    verdicts = [each.verdict for each in changes]
    counts = ", ".join(f"{verdicts.count(verdict)} {verdict}" for verdict in ["worse", "undecided", "within"])
    print(f"{counts}. A factor above 1 is worse, and up to {TOLERANCE} is tolerated.")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old", metavar="OLD", help="the path of the earlier redlock-bench")
    parser.add_argument("new", metavar="NEW", help="the path of the later one")
    parser.add_argument("folder", metavar="FOLDER", type=Path, help="keeps the reports, so that turns can be added")
    parser.add_argument("--only", default="W0", help="the workloads to run, separated by commas (W0)")
    parser.add_argument("--turns", type=int, default=10, help="how many turns each should have (10); 0 only reports")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    arguments = parser.parse_args()
    try:
        arguments.folder.mkdir(parents=True, exist_ok=True)
        for turn in range(1, arguments.turns + 1):
            for workload in arguments.only.split(","):
                run_turn(arguments.folder, {"old": arguments.old, "new": arguments.new}, workload.strip().upper(), turn)
        pairs = read_pairs(arguments.folder)
    except OSError as error:
        parser.error(str(error))
    except (ValueError, KeyError, TypeError):
        parser.error(f"{arguments.folder} has a file that is no report of redlock-bench; name a new folder")
    summaries = {figure: change(figure, values) for figure, values in pairs.items()}
    changes = sorted((each for each in summaries.values() if each), key=lambda each: -each.factor)
    uncompared = [figure for figure, each in summaries.items() if each is None]
    if not changes:
        parser.error("no figure has two turns; run with --turns 2 or more")
    if arguments.json:
        rows = [asdict(each) | {"verdict": each.verdict} for each in changes]
        print(json.dumps({"changes": rows, "uncompared": [asdict(figure) for figure in uncompared]}, indent=2))
    else:
        show(changes, uncompared)
    return 1 if any(each.verdict == "worse" for each in changes) else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
