"""At most one client holds a lock, and fencing tokens rise.

This is for any number of nodes, clients and leases, and for any order and delay of messages. Nodes restart with old data or none, evict keys
and are flushed. Clocks that are stepped and locks that an operator takes away are outside: the assumptions A1 and A2 exclude them.

`steps` lists all that can happen to a lock. `invariant` lists what is true at any time. `prove.py` shows that the invariant holds at the
start, that every step keeps it, and that it implies the promises. Names like C3 are rules of Protocol.md.
A lock that is handed over is released and taken here, so L3, L5 and L6 are C2, C3 and C10. C15 is C2 for several locks. C20 is proved for one
extension, and `redlock-chaos explore` tries more. C8 is left to `redlock-chaos simulate`, L7 to `ScriptStoryTests`, and C13 follows by argument.

Time is true time. `valid` is the last moment at which a client can take its lease for valid, whatever its clock says.
"""
import logic
import z3
from logic import *

# --- the world ---------------------------------------------------------------------------------------------------------

Q = z3.Real('Q')          # how long a restarted node's votes are ignored; no lease is longer
# The proof assumes that the nodes' clocks agree (A5): when a node stores a fencing token, this is how far it can be from true time. It is S
# and half of the largest difference between two clocks. Without C11b, one node that restarts is enough for tokens to fall.
apart = z3.Real('apart')

in_quorum = z3.Function('member', Node, Quorum, Yes)
common = z3.Function('common', Quorum, Quorum, Node)
list_of_quorum = z3.Function('list_of', Quorum, Time)


def member(n, A): return n in A if logic.run else in_quorum(n, A)


def list_of(A): return 0 if logic.run else list_of_quorum(A)


def world():
    # Lists of nodes have numbers. Two that follow each other differ by one node (C19).
    return [Q > 0, apart > 0, rule('C11b', Q > 2 * apart),
            for_all(lambda q, r: Implies(
                And(list_of(q) <= list_of(r) + 1, list_of(r) <= list_of(q) + 1), And(member(common(q, r), q), member(common(q, r), r))))]


FIELDS = {
    'now': [Time],
    # The latest list of nodes.
    'newest': [Time],
    # What a node has: whose keys, until when, and whether others may share the lock.
    'key': [Node, Lease, Yes], 'until': [Node, Lease, Time], 'open': [Node, Lease, Yes],
    # The fencing counter, and when it was stored.
    'counter': [Node, Time], 'raised': [Node, Time],
    # The floor, which the sweeps of all locks raise.
    'floor': [Node, Time],
    # When the votes of the node's present process begin to count.
    'votes_from': [Node, Time],
    # A lease is one attempt, with its own token (C2). An answer of a node counts from the time in `…_from`.
    'asked': [Lease, Yes], 'asked_at': [Lease, Time], 'fenced': [Lease, Yes], 'shares': [Lease, Yes], 'valid': [Lease, Time],
    'list': [Lease, Time],
    'voted': [Node, Lease, Yes], 'voted_from': [Node, Lease, Time], 'proposal': [Node, Lease, Time],
    'chosen': [Lease, Yes], 'wanted': [Lease, Time], 'stored': [Node, Lease, Yes], 'stored_from': [Node, Lease, Time],
    'held': [Lease, Yes], 'fence': [Lease, Time], 'released': [Lease, Yes],
    'extending': [Lease, Yes], 'next_valid': [Lease, Time], 'kept': [Node, Lease, Yes], 'kept_from': [Node, Lease, Time],
    # For the proof alone: the quorums that voted for a lease, and that stored its fencing token.
    'voters': [Lease, Quorum], 'storers': [Lease, Quorum],
}


def is_valid(s, L): return And(Not(s.released(L)), s.now < s.valid(L))
def is_past(s, L): return And(Not(is_valid(s, L)), Or(Not(s.fenced(L)), Not(s.chosen(L)), s.wanted(L) < s.now - apart))
def all_of(A, condition): return for_all(lambda n: Implies(member(n, A), condition(n)))


# --- what can happen ---------------------------------------------------------------------------------------------------

def steps(s):
    """Each step concerns a node N, a lease L and a quorum A."""
    def lets_in(N, is_reader): return for_all(lambda k: Implies(s.key(N, k), And(is_reader, s.open(N, k))))

    return {
        'time passes': lambda time: Step(time >= s.now, now=[time]),

        # --- nodes ---
        'a key expires': lambda N, L: Step(
            s.key(N, L), s.now >= s.until(N, L), key=[N, every, lambda l: And(s.key(N, l), rule('R2', l != L, False))]),
        'a counter expires': lambda N, counter: Step(rule('fence ttl', s.now > s.raised(N) + 2 * apart), counter=[N, counter]),
        'the floor is raised': lambda N, floor: Step(floor > s.floor(N), floor=[N, floor]),
        'a counter is swept': lambda N, counter: Step(rule('C30', s.counter(N) <= s.floor(N)), counter=[N, counter]),
        'the floor expires': lambda N, floor: Step(rule('floor ttl', s.floor(N) < s.now - apart), floor=[N, floor]),
        # The new process may be another server that takes the place of this one.
        'a node restarts': lambda N, started, votes_from, counter, floor: Step(
            rule('C18', started >= s.now), rule('C16', votes_from >= started + Q),
            votes_from=[N, votes_from], counter=[N, counter], floor=[N, floor], key=[N, every, lambda l: False]),
        # Clients learn of the loss from the checks behind a vote. Here extensions wait for the pause too. details.py has the exception.
        'a node evicts a key': lambda N, L, votes_from, counter, floor: Step(
            votes_from >= s.votes_from(N), rule('C23', votes_from >= s.now + Q),
            votes_from=[N, votes_from], counter=[N, counter], floor=[N, floor], key=[N, L, False]),
        'a node is flushed': lambda N, votes_from, counter, floor: Step(
            votes_from >= s.votes_from(N), rule('C24', votes_from >= s.now + Q),
            votes_from=[N, votes_from], counter=[N, counter], floor=[N, floor], key=[N, every, lambda l: False]),
        'a restarted node still has an old key': lambda N, L, until, is_reader: Step(
            s.asked(L), lets_in(N, is_reader), Implies(is_reader, s.shares(L)), s.votes_from(N) >= s.now + Q,
            key=[N, L, True], until=[N, L, until], open=[N, L, is_reader]),

        # A3: it has forgotten no lock.
        'an operator admits a new node': lambda N: Step(
            for_all(lambda l: Not(Or(s.voted(N, l), s.kept(N, l), s.stored(N, l), And(s.held(l), member(N, s.storers(l)))))),
            votes_from=[N, s.now]),
        # Before that, all clients know the list before it, and the leases of older lists are over.
        'an operator adds or removes a node': lambda latest: Step(
            latest == s.newest + 1,
            rule('C19', for_all(lambda l: Implies(And(s.asked(l), s.list(l) < s.newest), is_past(s, l)))), newest=[latest]),

        # --- a client takes a lock ---
        'a client asks': lambda L, valid, is_fenced, is_reader, nodes: Step(
            Not(s.asked(L)), valid <= s.now + Q, Not(And(is_fenced, is_reader)), Or(nodes == s.newest, nodes == s.newest - 1),
            asked=[L, True], list=[L, nodes], asked_at=[L, s.now], valid=[L, valid], fenced=[L, is_fenced], shares=[L, is_reader]),
        # This may be long after the client gave up or has the lock. The answer is of no use then.
        'ACQUIRE': lambda N, L, until, proposal, is_reader: Step(
            s.asked(L), Not(s.key(N, L)), rule('C17', lets_in(N, is_reader)), Implies(is_reader, s.shares(L)),
            Implies(Not(s.held(L)), And(Not(s.voted(N, L)), rule('C1', until >= s.valid(L)))),
            Implies(s.fenced(L), And(proposal > s.counter(N), proposal <= s.now + apart, rule('C11', proposal >= s.now - apart))),
            Implies(s.fenced(L), rule('C29', proposal > s.floor(N))),
            key=[N, L, True], until=[N, L, until], open=[N, L, is_reader],
            voted=[N, L, Or(s.voted(N, L), Not(s.held(L)))],
            voted_from=[N, L, If(s.held(L), s.voted_from(N, L), rule('C3', s.votes_from(N), s.asked_at(L)))],
            proposal=[N, L, If(s.held(L), s.proposal(N, L), proposal)],
            counter=[N, If(s.fenced(L), proposal, s.counter(N))], raised=[N, If(s.fenced(L), s.now, s.raised(N))]),
        # The nodes that proposed the largest fencing token have stored it already. K is a former place of this client in line.
        'a quorum has voted': lambda L, K, A, token: Step(
            s.asked(L), Not(s.chosen(L)), Not(s.released(L)), rule('C10', s.now < s.valid(L)), token <= s.now + apart,
            list_of(A) == s.list(L),
            all_of(A, lambda n: Or(
                And(s.voted(n, L), s.voted_from(n, L) <= s.asked_at(L), s.proposal(n, L) <= token),
                rule('L1', False, s.voted(n, K)))),
            chosen=[L, True], wanted=[L, token], voters=[L, A], stored_from=[every, L, lambda n: s.voted_from(n, L)],
            stored=[every, L, lambda n: And(s.voted(n, L), s.proposal(n, L) == token)]),
        'RAISE': lambda N, L: Step(
            s.chosen(L), rule('C9', s.key(N, L)),
            counter=[N, If(s.counter(N) < s.wanted(L), s.wanted(L), s.counter(N))], raised=[N, s.now],
            stored=[N, L, True], stored_from=[N, L, rule('C11c', s.votes_from(N), s.now)]),
        'the lock is held': lambda L, A: Step(
            s.chosen(L), Not(s.held(L)), Not(s.released(L)), rule('C10', s.now < s.valid(L)), list_of(A) == s.list(L),
            rule('C12', Implies(s.fenced(L), all_of(A, lambda n: And(s.stored(n, L), s.stored_from(n, L) <= s.now)))),
            held=[L, True], fence=[L, s.wanted(L)], storers=[L, A]),

        # --- several locks get the largest of their tokens ---
        'a holder needs a larger token': lambda L, token: Step(
            s.held(L), is_valid(s, L), token >= s.fence(L), token <= s.now + apart, wanted=[L, token], stored=[every, L, lambda n: False]),
        'a holder gets the larger token': lambda L, A: Step(
            s.held(L), is_valid(s, L), list_of(A) == s.list(L),
            all_of(A, lambda n: And(s.stored(n, L), s.stored_from(n, L) <= s.now)),
            fence=[L, s.wanted(L)], storers=[L, A]),
        # By a late RAISE, an operator, or a holder that stores a lost counter again.
        'a counter is raised': lambda N, counter: Step(
            counter > s.counter(N), counter <= s.now + apart, counter=[N, counter], raised=[N, s.now]),

        # --- a client extends a lease ---
        'an extension begins': lambda L, valid: Step(
            s.held(L), Not(s.released(L)), valid <= s.now + Q, extending=[L, True], next_valid=[L, valid],
            kept=[every, L, lambda n: False]),
        'a writer becomes a reader': lambda L: Step(s.held(L), shares=[L, True]),
        # This, too, may be long after the client has given up the extension.
        'EXTEND': lambda N, L, until, is_reader: Step(
            s.held(L), Or(s.key(N, L), lets_in(N, is_reader)), rule('C5', Implies(s.key(N, L), until >= s.until(N, L))),
            rule('C14', Implies(is_reader, s.shares(L))),
            key=[N, L, True], until=[N, L, until], open=[N, L, Or(is_reader, And(s.key(N, L), s.open(N, L)))],
            kept=[N, L, Or(s.kept(N, L), And(s.extending(L), until >= s.next_valid(L)))],
            kept_from=[N, L, rule('C6b', s.votes_from(N), s.now)]),
        'it is extended': lambda L, A: Step(
            s.extending(L), Not(s.released(L)), rule('C6', s.now < s.valid(L)), s.next_valid(L) >= s.valid(L), list_of(A) == s.list(L),
            all_of(A, lambda n: And(s.kept(n, L), s.kept_from(n, L) <= s.now)),
            valid=[L, s.next_valid(L)], voters=[L, A], extending=[L, False], kept=[every, L, lambda n: False],
            voted=[every, L, lambda n: s.kept(n, L)], voted_from=[every, L, lambda n: s.kept_from(n, L)]),

        # --- the end ---
        'a client releases or gives up': lambda L: Step(s.asked(L), released=[L, True]),
        # A lock that is handed to the next in line is RELEASE, and then ACQUIRE at the same moment. So C2, C3 and C10 are also L3, L5 and L6.
        'RELEASE': lambda N, L: Step(
            s.key(N, L), rule('C2', s.released(L)), key=[N, every, lambda l: And(s.key(N, l), rule('R1', l != L, False))]),
        'RELEASE, but the lock stays taken for a while': lambda N, L, until: Step(s.key(N, L), s.released(L), until=[N, L, until]),
        # The node takes back what it gave, and nothing else.
        'nobody hears that a node handed the lock over': lambda N, L: Step(rule('R3', Not(s.key(N, L))), key=[N, L, False]),
    }


# --- what is true at any time ------------------------------------------------------------------------------------------

def invariant(s):
    def keeps(n, l, end): return Or(And(s.key(n, l), s.until(n, l) >= end), s.votes_from(n) >= end)
    def excludes(l, k): return And(l != k, is_valid(s, l), is_valid(s, k), Not(And(s.shares(l), s.shares(k))))
    def asks(l): return And(s.fenced(l), Not(s.held(l)), is_valid(s, l))
    def is_ignored(n, l): return s.asked_at(l) < s.voted_from(n, l)

    def stays(n, token):
        """Later proposals of this node are larger, or are ignored."""
        return Or(
            And(s.counter(n) >= token, token <= s.raised(n) + apart), s.floor(n) >= token,
            token <= s.votes_from(n) - Q + apart, token < s.now - apart)

    return {
        'first comes first': lambda n, l: And(
            Implies(Or(s.key(n, l), s.voted(n, l), s.chosen(l)), s.asked(l)), Implies(Or(s.stored(n, l), s.held(l)), s.chosen(l)),
            Implies(s.kept(n, l), s.extending(l)), Implies(s.extending(l), s.held(l)), Implies(s.asked(l), s.asked_at(l) <= s.now)),
        'no lease is longer than Q': lambda l: And(
            Implies(s.asked(l), s.valid(l) <= s.now + Q), Implies(s.extending(l), s.next_valid(l) <= s.now + Q)),
        'clients know the same list, or the one before': lambda l: And(
            Implies(s.asked(l), And(s.list(l) <= s.newest, Or(s.list(l) >= s.newest - 1, is_past(s, l)))),
            Implies(s.chosen(l), list_of(s.voters(l)) == s.list(l)), Implies(s.held(l), list_of(s.storers(l)) == s.list(l))),
        'only readers share a lock': lambda n, l, k: And(
            Implies(And(s.key(n, l), s.key(n, k), l != k), And(s.open(n, l), s.open(n, k))),
            Implies(And(s.key(n, l), s.open(n, l)), s.shares(l)), Implies(And(s.asked(l), s.fenced(l), Not(s.held(l))), Not(s.shares(l)))),

        # Votes. Each binds its node until the lease is over.
        'a vote is kept': lambda n, l: Implies(And(s.voted(n, l), is_valid(s, l)), keeps(n, l, s.valid(l))),
        'an extension is kept': lambda n, l: Implies(
            And(s.kept(n, l), is_valid(s, l)), Or(keeps(n, l, s.next_valid(l)), s.now >= s.next_valid(l))),
        'two votes never count together': lambda n, l, k: Implies(
            And(excludes(l, k), s.voted(n, l), s.voted(n, k)),
            Or(s.voted_from(n, l) >= s.valid(k), s.voted_from(n, k) >= s.valid(l))),
        'nor do a vote and an extension': lambda n, l, k: Implies(
            And(excludes(l, k), s.kept(n, l), s.voted(n, k)),
            Or(s.kept_from(n, l) >= s.valid(k), s.voted_from(n, k) >= s.next_valid(l), s.now >= s.next_valid(l))),
        'a quorum votes for a holder': lambda n, l: Implies(
            And(s.chosen(l), is_valid(s, l), member(n, s.voters(l))), And(s.voted(n, l), s.voted_from(n, l) <= s.now)),

        # Fencing tokens.
        'tokens are near the time': lambda n, l: And(
            Implies(s.chosen(l), s.wanted(l) <= s.now + apart), Implies(s.held(l), s.fence(l) <= s.wanted(l)),
            Implies(And(s.voted(n, l), asks(l)), s.proposal(n, l) <= s.now + apart)),
        'the largest is chosen': lambda n, l: Implies(
            And(s.chosen(l), asks(l), member(n, s.voters(l))), And(s.proposal(n, l) <= s.wanted(l), Not(is_ignored(n, l)))),
        'a proposal stays': lambda n, l: Implies(And(s.voted(n, l), asks(l)), stays(n, s.proposal(n, l))),
        'a stored token stays': lambda n, l: Implies(And(s.fenced(l), s.stored(n, l)), stays(n, s.wanted(l))),
        'a token stays': lambda n, l: Implies(And(s.fenced(l), s.held(l), member(n, s.storers(l))), stays(n, s.fence(l))),
        'later proposals are larger': lambda n, l, k: Implies(
            And(l != k, s.voted(n, k), asks(k), s.voted(n, l), asks(l)),
            Or(s.proposal(n, k) < s.proposal(n, l), is_ignored(n, l), s.voted_from(n, k) >= s.valid(l))),
        'larger than stored tokens': lambda n, l, k: Implies(
            And(l != k, s.fenced(k), s.stored(n, k), s.voted(n, l), asks(l)),
            Or(s.wanted(k) < s.proposal(n, l), is_ignored(n, l), s.stored_from(n, k) >= s.valid(l))),
        'and larger than tokens': lambda n, l, k: Implies(
            And(l != k, s.fenced(k), s.held(k), member(n, s.storers(k)), s.voted(n, l), asks(l)),
            Or(s.fence(k) < s.proposal(n, l), is_ignored(n, l))),
        'and than those of older lists': lambda n, l, k: Implies(
            And(s.fenced(k), s.held(k), s.voted(n, l), asks(l), s.list(k) < s.list(l) - 1), s.fence(k) < s.proposal(n, l)),
        'fencing tokens rise': promises(s)['a valid lease has the largest token that any client ever got'],
    }


def start(s):
    return lambda n, l: Not(Or(
        s.key(n, l), s.asked(l), s.voted(n, l), s.chosen(l), s.stored(n, l), s.held(l), s.extending(l), s.kept(n, l)))


# --- the promises ------------------------------------------------------------------------------------------------------

def promises(s):
    return {
        'at most one client holds a lock, or all share it': lambda l, k: Implies(
            And(l != k, s.held(l), is_valid(s, l), s.held(k), is_valid(s, k)), And(s.shares(l), s.shares(k))),
        'a valid lease has the largest token that any client ever got': lambda l, k: Implies(
            And(l != k, s.fenced(l), s.held(l), is_valid(s, l), s.fenced(k), s.held(k)), s.fence(k) < s.fence(l)),
    }


def promises_of_steps(old, new):
    return {
        'a lease that has ended is never valid again, so nobody else holds the lock between two extensions': lambda l: Implies(
            And(old.held(l), Not(is_valid(old, l))), Not(is_valid(new, l))),
    }
