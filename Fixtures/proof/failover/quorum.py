"""Any number of nodes that keep the contract of contract.py give exclusion and rising fencing tokens.

This model knows nothing about servers. Any node may have any answer counted at any time, as long as the contract holds
among the answers of each node. node.py proves that for plain nodes and for nodes that fail over, whatever the clients
request and whenever they downgrade or give up. So any mix of such nodes is safe, and all may fail over at once.

All quorums intersect here, as those of two lists that differ by one node do. ../redlock.py covers a series of such
changes, for plain nodes.
"""
from __future__ import annotations

from z3 import And, BoolSort, Function, Implies, Not

import contract
from contract import binds, conflict, is_proposal
from model import (
    SORTS, Flag, Formula, Lease, Model, Node, Quorum, Request, Scenario, State, Step, Time, exists, for_all, rule)

member = Function('member', SORTS['Node'], SORTS['Quorum'], BoolSort())
node_of = Function('node_of', SORTS['Request'], SORTS['Node'])

FIELDS = {
    **contract.FIELDS,
    'held': ['Lease', 'Flag'],
    'validity': ['Lease', 'Time'],
    'fenced': ['Lease', 'Flag'],
    'fence': ['Lease', 'Time'],
    # For the proof alone: the quorums that last voted for a lease, and that stored its fencing token.
    'voters': ['Lease', 'Quorum'],
    'storers': ['Lease', 'Quorum'],
}


def quorums_intersect(first: Quorum, second: Quorum) -> Formula:
    def is_in_both(node: Node) -> Formula:
        return And(member(node, first), member(node, second))

    return exists(is_in_both)


def initial(s: State, lease: Lease) -> Formula:
    return Not(s.held(lease))


def each_node_keeps_the_contract(s: State, first: Request, second: Request) -> Formula:
    return Implies(node_of(first) == node_of(second), And(
        rule('the contract for votes', contract.binding_votes_never_conflict(s, first, second)),
        rule('the contract for tokens', contract.a_binding_proposal_exceeds_all_other_tokens(s, first, second))))


model = Model(
    'a quorum of nodes', FIELDS, lambda: [for_all(quorums_intersect)], initial,
    assumptions=[each_node_keeps_the_contract])


def is_valid(s: State, lease: Lease) -> Formula:
    return And(s.held(lease), Not(s.released(lease)), s.now < s.validity(lease))


def is_answer(s: State, request: Request, node: Node, lease: Lease) -> Formula:
    return And(s.counted(request), node_of(request) == node, s.lease(request) == lease)


def has_voted(s: State, node: Node, lease: Lease, validity: Time) -> Formula:
    def is_vote(request: Request) -> Formula:
        return And(is_answer(s, request, node, lease), s.is_vote(request), s.valid_until(request) >= validity)

    return exists(is_vote)


def has_stored(s: State, node: Node, lease: Lease, fence: Time) -> Formula:
    def stores(request: Request) -> Formula:
        return And(is_answer(s, request, node, lease), s.has_token(request), s.token(request) >= fence)

    return exists(stores)


def has_proposed_at_most(s: State, node: Node, lease: Lease, fence: Time) -> Formula:
    def proposes(request: Request) -> Formula:
        return And(
            is_answer(s, request, node, lease), binds(s, request), is_proposal(s, request), s.token(request) <= fence)

    return exists(proposes)


@model.step
def time_passes(s: State, time: Time) -> Step:
    return Step(time >= s.now, now=[time])


@model.step
def count(s: State, request: Request, node: Node) -> Step:
    return Step(node_of(request) == node, counted=[request, True])


@model.step
def hold(s: State, lease: Lease, voters: Quorum, storers: Quorum, validity: Time, fenced: Flag, fence: Time) -> Step:
    """A quorum has granted the lock, and a quorum has stored the largest proposal (C10, C12)."""
    def has_agreed(node: Node) -> Formula:
        return And(
            Implies(member(node, voters), has_voted(s, node, lease, validity)),
            Implies(And(fenced, member(node, voters)), has_proposed_at_most(s, node, lease, fence)),
            Implies(And(fenced, member(node, storers)), has_stored(s, node, lease, fence)))

    return Step(
        Not(s.held(lease)), for_all(has_agreed),
        held=[lease, True], validity=[lease, validity], fenced=[lease, fenced], fence=[lease, fence],
        voters=[lease, voters], storers=[lease, storers])


@model.step
def enlarge_token(s: State, lease: Lease, storers: Quorum, fence: Time) -> Step:
    """A lock that was taken together with others gets the largest of their fencing tokens."""
    def has_agreed(node: Node) -> Formula:
        return Implies(member(node, storers), has_stored(s, node, lease, fence))

    return Step(
        is_valid(s, lease), fence >= s.fence(lease), for_all(has_agreed),
        fence=[lease, fence], storers=[lease, storers])


@model.step
def extend(s: State, lease: Lease, voters: Quorum, validity: Time) -> Step:
    """A quorum has extended a lease that is still valid (C6)."""
    def has_agreed(node: Node) -> Formula:
        return Implies(member(node, voters), has_voted(s, node, lease, validity))

    return Step(is_valid(s, lease), for_all(has_agreed), validity=[lease, validity], voters=[lease, voters])


@model.step
def downgrade(s: State, lease: Lease) -> Step:
    return Step(shares=[lease, True])


@model.step
def give_up(s: State, lease: Lease) -> Step:
    return Step(released=[lease, True])


@model.invariant
def a_quorum_has_voted_for_a_holder(s: State, node: Node, lease: Lease) -> Formula:
    return Implies(And(s.held(lease), member(node, s.voters(lease))), has_voted(s, node, lease, s.validity(lease)))


@model.invariant
def a_quorum_has_stored_each_token(s: State, node: Node, lease: Lease) -> Formula:
    return Implies(
        And(s.held(lease), s.fenced(lease), member(node, s.storers(lease))), has_stored(s, node, lease, s.fence(lease)))


@model.guarantee
def one_client_holds_the_lock_or_all_share_it(s: State, first: Lease, second: Lease) -> Formula:
    return Implies(And(is_valid(s, first), is_valid(s, second)), Not(conflict(s, first, second)))


@model.guarantee
def the_only_node_is_bound_to_each_valid_lease(s: State, node: Node, lease: Lease) -> Formula:
    """With one node, a valid lease meets the condition of F5 in node.py."""
    def is_the_node(other: Node) -> Formula:
        return other == node

    def is_binding_vote(request: Request) -> Formula:
        return And(is_answer(s, request, node, lease), binds(s, request))

    return Implies(And(for_all(is_the_node), is_valid(s, lease)), exists(is_binding_vote))


@model.step_guarantee
def a_new_holder_has_the_largest_token(old: State, new: State, newcomer: Lease, former: Lease) -> Formula:
    return Implies(
        And(old.held(former), old.fenced(former), Not(old.held(newcomer)), new.held(newcomer), new.fenced(newcomer)),
        old.fence(former) < new.fence(newcomer))


TWO_HOLDERS_IN_TURN = [
    ('count', 'a1', 'x'), ('count', 'a2', 'y'), ('hold', 'a', 'first', 'first'),
    ('count', 'b1', 'y'), ('count', 'b2', 'z'), ('hold', 'b', 'second', 'second')]

model.counterexamples = {
    'the contract for votes': Scenario('the common node of two quorums votes for both leases', TWO_HOLDERS_IN_TURN),
    'the contract for tokens': Scenario('the common node has forgotten a fencing token', TWO_HOLDERS_IN_TURN),
}
model.examples = [
    Scenario(
        'two clients hold the lock in turn, and the second one extends it',
        [*TWO_HOLDERS_IN_TURN, ('give_up', 'a'), ('enlarge_token', 'b', 'second'), ('downgrade', 'b'),
         ('extend', 'b', 'second')]),
]
