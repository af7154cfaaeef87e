"""State machines for Z3: how to write one down, prove it by induction, and play a scenario on it.

A model has fields, steps, invariants and guarantees. Steps, invariants and guarantees are functions of the state `s`
and of further parameters. The annotation of a parameter names its Z3 sort. Z3 chooses the parameters of a step, and a
claim must hold for all values of its parameters.
"""
from __future__ import annotations

import itertools
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Callable, Iterator, Mapping, Sequence

import z3

# Z3 has no type stubs, so the type checker takes all of these for the same type.
Formula = Any
Flag = Any
Time = Any
Term = Any
Lease = Any
Request = Any
Node = Any
Quorum = Any

SORTS = {
    'Flag': z3.BoolSort(),
    'Time': z3.RealSort(),
    'Term': z3.IntSort(),
    **{name: z3.DeclareSort(name) for name in ('Lease', 'Request', 'Node', 'Quorum')},
}

# A claim that Z3 cannot decide in this time counts as not proved.
TIMEOUT_MS = 120_000

Claim = Callable[..., Formula]
# The name of a step, followed by its first arguments: numbers for terms, and names for everything else.
Event = Sequence[Any]


class Context:
    """What formulas depend on while they are built."""

    omitted_rule: str | None = None
    # In a scenario, the values of each sort. Quantifiers are expanded over them.
    domain: Mapping[str, Sequence[Any]] | None = None
    known_rules: set[str] = set()


def rule(name: str, condition: Any, otherwise: Any = True) -> Any:
    """Returns the condition that a rule imposes, or `otherwise` while that rule is omitted."""
    Context.known_rules.add(name)
    return otherwise if name == Context.omitted_rule else condition


@contextmanager
def without(name: str | None) -> Iterator[None]:
    """Omits a rule from the formulas that are built inside the block."""
    Context.omitted_rule = name
    try:
        yield
    finally:
        Context.omitted_rule = None


def maximum(first: Time, second: Time) -> Time:
    return z3.If(first > second, first, second)


def parameter_sorts(function: Callable[..., Any]) -> list[str]:
    """The sort names of a function's parameters, except for the state."""
    return [sort for name, sort in function.__annotations__.items() if name not in ('s', 'old', 'new', 'return')]


def unknowns(function: Callable[..., Any]) -> list[Any]:
    return [z3.FreshConst(SORTS[sort]) for sort in parameter_sorts(function)]


def places(sorts: Sequence[str]) -> Iterator[tuple[Any, ...]]:
    """All combinations of the current scenario's values."""
    assert Context.domain is not None
    return itertools.product(*[Context.domain[sort] for sort in sorts])


def for_all(claim: Claim, *states: State) -> Formula:
    if Context.domain is not None:
        return z3.And([claim(*states, *place) for place in places(parameter_sorts(claim))])
    variables = unknowns(claim)
    return z3.ForAll(variables, claim(*states, *variables))


def exists(claim: Claim) -> Formula:
    if Context.domain is not None:
        return z3.Or([claim(*place) for place in places(parameter_sorts(claim))])
    variables = unknowns(claim)
    return z3.Exists(variables, claim(*variables))


def solve(*facts: Formula) -> Any:
    solver = z3.Solver()
    solver.set(timeout=TIMEOUT_MS)
    solver.add(*facts)
    return solver.check()


class Step:
    """Something that can happen: its conditions, and the fields that it changes.

    A change is a list of the indices and the new value, or a function that gives the whole new field.
    """

    def __init__(self, *conditions: Formula, **changes: Any) -> None:
        self.conditions = conditions
        self.changes = changes


class State:
    """The fields of a model as attributes. A field with indices is a function of them."""

    def __init__(self, values: Mapping[str, Any]) -> None:
        self.values = values

    def __getattr__(self, name: str) -> Any:
        return self.values[name]

    def after(self, step: Step) -> State:
        changed = {name: apply_change(self.values[name], change) for name, change in step.changes.items()}
        return State({**self.values, **changed})


def apply_change(old: Any, change: Any) -> Any:
    if callable(change):
        return change
    *place, value = change
    if not place:
        return value
    return lambda *indices: z3.If(z3.And([i == wanted for i, wanted in zip(indices, place)]), value, old(*indices))


def unknown_field(sorts: Sequence[str]) -> Any:
    if len(sorts) == 1:
        return z3.FreshConst(SORTS[sorts[0]])
    return z3.FreshFunction(*(SORTS[sort] for sort in sorts))


@dataclass
class Scenario:
    """A sequence of steps. Z3 chooses all times, and the arguments that an event leaves out."""

    description: str
    events: Sequence[Event]
    # What must hold in the last state, besides the conditions of the steps.
    goal: Callable[[State], Formula] = lambda s: True


@dataclass
class Model:
    """A state machine. The methods `step`, `invariant`, `guarantee` and `step_guarantee` are decorators."""

    name: str
    # For each field, the sorts of its indices and then the sort of its value.
    fields: Mapping[str, Sequence[str]]
    axioms: Callable[[], list[Formula]]
    initial: Claim
    steps: dict[str, Callable[..., Step]] = field(default_factory=dict)
    invariants: list[Claim] = field(default_factory=list)
    guarantees: list[Claim] = field(default_factory=list)
    step_guarantees: list[Claim] = field(default_factory=list)
    # Claims that another model proves. They are assumed in every state.
    assumptions: list[Claim] = field(default_factory=list)
    # For each rule, a scenario that breaks a guarantee if the rule is omitted.
    counterexamples: dict[str, Scenario] = field(default_factory=dict)
    # Scenarios that all rules together must allow, because rules that allow nothing would be safe, too.
    examples: list[Scenario] = field(default_factory=list)

    def step(self, function: Callable[..., Step]) -> Callable[..., Step]:
        self.steps[function.__name__] = function
        return function

    def invariant(self, claim: Claim) -> Claim:
        self.invariants.append(claim)
        return claim

    def guarantee(self, claim: Claim) -> Claim:
        """Adds a claim that must follow from the invariants."""
        self.guarantees.append(claim)
        return claim

    def step_guarantee(self, claim: Claim) -> Claim:
        """Adds a claim about the states `old` and `new` of every step."""
        self.step_guarantees.append(claim)
        return claim

    def unknown_state(self) -> State:
        return State({name: unknown_field(sorts) for name, sorts in self.fields.items()})

    def gaps(self) -> Iterator[str]:
        """Proves the guarantees by induction, and yields each claim that does not follow."""
        old = self.unknown_state()
        yield from unproved('initially', self.axioms() + [for_all(self.initial, old)], self.invariants, old)
        known = self.axioms() + [for_all(claim, old) for claim in self.invariants + self.assumptions]
        yield from unproved('from the invariants', known, self.guarantees, old)
        for name, make_step in self.steps.items():
            step = make_step(old, *unknowns(make_step))
            new = old.after(step)
            facts = known + list(step.conditions)
            yield from unproved(name, facts, self.invariants, new)
            yield from unproved(name, facts, self.step_guarantees, old, new)

    def can_play(self, scenario: Scenario, breaking_a_guarantee: bool) -> bool:
        """Whether the scenario is a run from an initial state. Any time may pass before each event."""
        values = self.named_values(scenario)
        Context.domain = {sort: list(named.values()) for sort, named in values.items()}
        try:
            state = self.unknown_state()
            previous = state
            facts = self.axioms() + [for_all(self.initial, state)]
            facts += [z3.Distinct(*domain) for domain in Context.domain.values() if len(domain) > 1]
            for name, *arguments in self.with_delays(scenario.events):
                make_step = self.steps[name]
                given = [values[sort][argument] for sort, argument in zip(parameter_sorts(make_step), arguments)]
                step = make_step(state, *given, *unknowns(make_step)[len(given):])
                facts += step.conditions
                previous = state
                state = self.renamed(state.after(step), list(step.changes), facts)
                facts += [for_all(claim, state) for claim in self.assumptions]
            if breaking_a_guarantee:
                kept = [for_all(claim, state) for claim in self.guarantees]
                kept += [for_all(claim, previous, state) for claim in self.step_guarantees]
                facts.append(z3.Not(z3.And(kept)))
            return bool(solve(*facts, scenario.goal(state)) == z3.sat)
        finally:
            Context.domain = None

    def with_delays(self, events: Sequence[Event]) -> Iterator[Event]:
        for event in events:
            if 'time_passes' in self.steps:
                yield ['time_passes']
            yield event

    def named_values(self, scenario: Scenario) -> dict[str, dict[Any, Any]]:
        """The terms, leases and other values that a scenario mentions, by sort and name."""
        values: dict[str, dict[Any, Any]] = {sort: {} for sort in SORTS}
        for name, *arguments in scenario.events:
            for sort, argument in zip(parameter_sorts(self.steps[name]), arguments):
                values[sort][argument] = z3.IntVal(argument) if sort == 'Term' else z3.Const(argument, SORTS[sort])
        return values

    def renamed(self, state: State, names: Sequence[str], facts: list[Formula]) -> State:
        """Replaces fields by new symbols, to keep later formulas small. Appends their definitions to `facts`."""
        symbols = {name: unknown_field(self.fields[name]) for name in names}
        for name, symbol in symbols.items():
            index_sorts = self.fields[name][:-1]
            if not index_sorts:
                facts.append(symbol == state.values[name])
                continue
            for place in places(index_sorts):
                facts.append(symbol(*place) == state.values[name](*place))
        return State({**state.values, **symbols})


def unproved(where: str, facts: Sequence[Formula], claims: Sequence[Claim], *states: State) -> Iterator[str]:
    for claim in claims:
        if solve(*facts, z3.Not(claim(*states, *unknowns(claim)))) != z3.unsat:
            yield f'{where}: {claim.__name__}'
