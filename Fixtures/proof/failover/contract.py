"""What one node guarantees to the quorum algorithm. node.py proves these claims, and quorum.py assumes nothing else.

Both models describe a node by the requests whose answers clients have counted, with the fields below. A *vote* is a
grant, a handover or an extension. It *binds* its node until the validity that the client requested ends, or until the
client gives the lease up.
"""
from __future__ import annotations

from z3 import And, Implies, Not

from model import Formula, Lease, Request, State

FIELDS = {
    'now': ['Time'],
    'released': ['Lease', 'Flag'],
    # Whether the lease is a reader's. A writer that downgrades becomes a reader for good.
    'shares': ['Lease', 'Flag'],
    'lease': ['Request', 'Lease'],
    'valid_until': ['Request', 'Time'],
    'counted': ['Request', 'Flag'],
    'is_vote': ['Request', 'Flag'],
    # A grant or a handover, as opposed to an extension.
    'is_grant': ['Request', 'Flag'],
    # Whether the node stored `token` in its fencing counter: as the proposal of a grant, or by RAISE.
    'has_token': ['Request', 'Flag'],
    'token': ['Request', 'Time'],
}


def conflict(s: State, first: Lease, second: Lease) -> Formula:
    return And(first != second, Not(And(s.shares(first), s.shares(second))))


def is_unexpired_vote(s: State, request: Request) -> Formula:
    return And(s.is_vote(request), s.now < s.valid_until(request), Not(s.released(s.lease(request))))


def binds(s: State, request: Request) -> Formula:
    return And(s.counted(request), is_unexpired_vote(s, request))


def is_proposal(s: State, request: Request) -> Formula:
    """Whether the answer proposes a fencing token for a writer."""
    return And(s.is_grant(request), s.has_token(request), Not(s.shares(s.lease(request))))


def binding_votes_never_conflict(s: State, first: Request, second: Request) -> Formula:
    return Implies(And(binds(s, first), binds(s, second)), Not(conflict(s, s.lease(first), s.lease(second))))


def a_binding_proposal_exceeds_all_other_tokens(s: State, grant: Request, other: Request) -> Formula:
    is_foreign_token = And(s.counted(other), s.has_token(other), s.lease(other) != s.lease(grant))
    return Implies(And(binds(s, grant), is_proposal(s, grant), is_foreign_token), s.token(other) < s.token(grant))
