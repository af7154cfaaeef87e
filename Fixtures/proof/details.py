"""Why nodes and clients fit to the steps of redlock.py: quorums, clocks and rounding."""
import z3
from logic import *
from redlock import all_of, common, member


def details():
    size, more = z3.Int('size'), rule('C19', 1, 2)
    quorum = lambda nodes: nodes / 2 + 1
    ttl, drift, ours, theirs, asked, executed, answered = z3.Reals('ttl drift ours theirs asked executed answered')
    began, read, age = z3.Reals('began read age')
    uptime = z3.ToInt(read) - z3.ToInt(began)
    # How much faster a node's clock may run than a client's: a twelfth while it is slewed, and `driftFactor` at any time.
    factor = z3.Real('factor')
    slewed = theirs <= ours * (1 + z3.Q(1, 12) + factor)
    # The offset of a node's clock from ours is read twice. In between, the clock is slewed by up to `slack` either way, and stepped.
    earliest, offset_before, offset_after, latest, slack, slew, step = z3.Reals('earliest offset_before offset_after latest slack slew step')
    stored, granted, lease, gain, forward, back = z3.Reals('stored granted lease gain forward back')
    lost, voted, renewed, pause = z3.Reals('lost voted renewed pause')
    proved, other = z3.Consts('proved other', Quorum)
    kept, restarted, gave_vote = (z3.Function(name, Node, Yes) for name in ('kept', 'restarted', 'gave_vote'))
    return {
        'two quorums of one list have a common node': Implies(size > 0, 2 * quorum(size) > size),
        'and so have two lists, while a node is added or removed': Implies(size > 0, quorum(size) + quorum(size + more) > size + more),
        'a key outlasts the lease, although clocks run at different rates and are slewed': Implies(
            And(ttl > 0, ours > 0, theirs > 0, factor >= 0, slewed, drift <= ttl, asked <= executed, executed <= answered,
                drift >= rule('C1b', ttl / 13, 0) + rule('C1', ttl * factor, 0)),
            rule('L2', asked, answered) + (ttl - drift) / ours <= executed + ttl / theirs),
        # The uptime is a difference of wall clocks, and a clock that is corrected runs up to a twelfth too fast.
        'a node is no younger than a newcomer takes it for': Implies(
            And(began <= read, 12 * (read - began) <= 13 * age), 12 * rule('C7', uptime - 1, uptime) <= rule('C22', 13, 12) * age),

        # The node has `voted` for another client before the holder's key was `renewed`. If it had `stored` that key earlier, for a
        # lease that still lasts, it must have `lost` the key in between, and so the other vote falls into the pause.
        'an extension during the pause for lost keys displaces no vote that counts': Implies(
            And(rule('C23b', stored <= voted), voted <= renewed, renewed < stored + pause,
                Implies(stored <= voted, And(stored <= lost, lost <= voted))),
            And(lost <= voted, voted < lost + pause)),

        # Beyond the assumptions: somebody steps a node's clock. All times are on the clock of the new client.
        'a step is no larger than a client takes it for': Implies(
            And(earliest <= offset_before, offset_after <= latest, -slack <= slew, slew <= slack,
                offset_after == offset_before + slew + step),
            step <= latest - earliest + rule('C4b', slack, 0)),
        # The former holder's key expired when the node's clock had advanced by its ttl: by running, which includes `gain`, and by steps
        # forward. A step back may have come after the expiry, so it excuses nothing.
        'a new lock begins after the one before, although the clock of the node was stepped forward and back': Implies(
            And(ttl > 0, asked <= stored, stored <= granted, forward >= 0, back >= 0, 12 * gain <= granted - stored,
                granted - stored + gain + forward >= ttl, 13 * lease <= 12 * ttl),
            granted + rule('C4', forward, 0) - rule('C4c', 0, back) >= asked + lease),
        # The client's own clock is not slewed, or a slow one would stretch the lease beyond the allowance.
        'a lease ends in time, although the machine of its holder slews its clocks': Implies(
            And(ttl > 0, 13 * lease <= 12 * ttl, lease > 0, 12 * ours >= rule('C21', 12, 11), 12 * theirs <= 13, theirs > 0),
            lease / ours <= ttl / theirs),

        # Beyond the assumptions: nodes lose keys without a restart.
        # `proved` are nodes without which there is no quorum. No node gives a vote that counts while it keeps our key, or after a restart.
        'nobody else had the lock if enough nodes kept the key': Implies(
            And(for_all(lambda n: Implies(gave_vote(n), Not(Or(kept(n), restarted(n))))),
                rule('C20', for_all(lambda n: Implies(member(n, proved), Or(kept(n), restarted(n))))),
                member(common(proved, other), proved), member(common(proved, other), other)),
            Not(all_of(other, gave_vote))),
    }
