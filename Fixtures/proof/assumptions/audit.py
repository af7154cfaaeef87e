"""Checks that ledger.py covers every part of the proof, and that the code, tests and statements that it names exist.

Whether they bear an assumption out is for the reader to judge, and so is a new condition in an existing step.
"""
from __future__ import annotations

import re
import sys
from typing import Iterator

import node
import quorum
import redlock
import witnesses
from grounds import read
from ledger import ASSUMPTIONS

# A file stands for its axioms and lemmas, and for what its model leaves out.
FILES = ['redlock.py', 'details.py', 'node.py', 'clocks.py', 'quorum.py', 'witnesses.py']


def parts_of_the_proof() -> set[str]:
    return {
        *FILES, *redlock.steps(None), *node.model.steps,
        *(f'quorum.{step}' for step in quorum.model.steps),
        *(f'witnesses.{step}' for step in witnesses.model.steps),
        *re.findall(r"rule\('([AB]\d[^']*)'", read('Fixtures/proof/**/*.py'))}


def faults() -> Iterator[str]:
    parts = parts_of_the_proof()
    covered = {part for assumption in ASSUMPTIONS for part in assumption.parts}
    yield from (f'does not say what "{part}" assumes' for part in sorted(parts - covered))
    yield from (f'names "{part}", which is no part of the proof' for part in sorted(covered - parts))
    for assumption in ASSUMPTIONS:
        if not assumption.grounds:
            yield f'has no grounds for "{assumption.claim}"'
        yield from (f'names {ground}, which does not exist' for ground in assumption.grounds if not ground.exists())


def main() -> int:
    failures = list(faults())
    for failure in failures:
        print(f'FAILED: assumptions/ledger.py {failure}')
    if not failures:
        print(f'{len(ASSUMPTIONS)} assumptions: each is enforced, tested or stated')
    return 1 if failures else 0


if __name__ == '__main__':
    sys.exit(main())
