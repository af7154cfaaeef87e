"""Compares runs of the simulator with the proof: `check.py FILE...`. `redlock-chaos replay SEED --steps FILE` writes them.

Runs in which clocks are set or corrected, or an operator takes locks away, are left out: the proof assumes that none of this happens. The
simulator changes no lists of nodes.

The simulator runs the code that ships, and writes what happens at nodes and clients. Here each event must be a step of redlock.py, whose
conditions are calculated for the state of that moment. So the program can do nothing that the proof does not know.

The events do not say which step they are. A key that is gone has expired or was released, for example, and one of the two must be possible.
"""
import fileinput
import itertools
import json
import sys
import logic
import redlock
from logic import Lease, Node, Quorum, every


NO_COUNTER = -10 ** 18


class Table(dict):
    """A field of the state: what it has at each place, and nothing elsewhere."""
    def __init__(self, kind): self.nothing = () if kind is Quorum else 0
    def __call__(self, *place): return self.get(place, self.nothing)


class Lock:
    """The nodes and clients, as far as they know one lock."""
    def __init__(self, nodes, restarts, now):
        for name, kinds in redlock.FIELDS.items(): setattr(self, name, Table(kinds[-1]) if len(kinds) > 1 else now if name == 'now' else 0)
        self.steps, self.nodes, self.leases, self.order = redlock.steps(self), range(nodes), [], []
        for node, votes_from in restarts.items(): self.votes_from[node,] = votes_from
        for node in self.nodes: self.counter[node,] = self.floor[node,] = NO_COUNTER

    def take(self, name, *arguments):
        """Takes a step. It must be possible now."""
        logic.run = {Node: self.nodes, Lease: self.leases}
        step = self.steps[name](*arguments)
        if not all(step.conditions):
            failed = [number for number, condition in enumerate(step.conditions, 1) if not condition]
            raise NotAStep(f'{name}{arguments}: condition {failed} of this step does not hold')
        values = []
        for field, (*place, value) in step.changes.items():
            if not place:
                setattr(self, field, value)
                continue
            kinds = redlock.FIELDS[field]
            for at in itertools.product(*(logic.run[kind] if here is every else [here] for here, kind in zip(place, kinds))):
                free = [x for x, here in zip(at, place) if here is every]
                values.append((field, at, value(*free) if callable(value) else value))
        for field, at, value in values: getattr(self, field)[at] = value
        self.order.append(name)

    def forget(self):
        """Leaves out leases that are over, except the last that was held. What is true for all leases is true without them."""
        last = max((L for L in self.leases if self.held(L)), key=self.fence, default=None)
        self.leases = [L for L in self.leases if L == last or redlock.is_valid(self, L) or any(self.key(n, L) for n in self.nodes)]

    def check_invariant(self):
        logic.run = {Node: self.nodes, Lease: self.leases}
        for name, claim in {**redlock.invariant(self), **redlock.promises(self)}.items():
            if not logic.for_all(claim): raise NotAStep(f'this is not true any more: {name}')

    def quorum(self, condition):
        """All nodes that meet a condition, if they are a quorum."""
        nodes = tuple(node for node in self.nodes if condition(node))
        if len(nodes) <= len(self.nodes) // 2: raise NotAStep(f'only the nodes {nodes} have given the votes for this, and no quorum')
        return nodes


class NotAStep(Exception): pass


class Run:
    def __init__(self, events):
        first = events[0]
        # Each token is larger by a microsecond at least, and a node may hand a lock to several clients before one hears of it.
        self.nodes, redlock.Q, redlock.apart = first['nodes'], first['Q'], first['apart'] + 100_000
        self.locks, self.restarts, self.taken = {}, {}, set()
        # What each lease will be: the simulator only writes that when it is granted or extended.
        self.grants = {}
        for event in events:
            if 'held' in event: self.grants.setdefault(event['held'], []).append(event)
        for event in events[1:]:
            try:
                self.happen(event)
            except NotAStep as failure:
                raise NotAStep(f'{json.dumps(event)}\n  is not a step of the proof: {failure}') from None

    def happen(self, event):
        now = event['at']
        if 'restart' in event:
            self.restarts[event['node']] = now + redlock.Q
            for lock in self.locks.values():
                lock.take('time passes', now)
                lock.take('a node restarts', event['node'], now, now + redlock.Q, NO_COUNTER, NO_COUNTER)
            return
        if 'admitted' in event:
            self.restarts[event['node']] = now
            for lock in self.locks.values():
                lock.take('time passes', now)
                lock.take('an operator admits a new node', event['node'])
            return
        lock = self.locks.get(event['lock'])
        if not lock: lock = self.locks[event['lock']] = Lock(self.nodes, self.restarts, now)
        lock.take('time passes', now)
        if 'ask' in event:
            self.ask(lock, event['ask'], event)
        elif 'over' in event:
            lock.take('a client releases or gives up', event['over'])
        elif 'held' in event:
            self.hold(lock, event['held'], event)
            lock.check_invariant()
        else:
            self.change(lock, event['node'], event)
        lock.forget()
        self.taken.update(lock.order)
        lock.order.clear()

    # --- clients ---

    def ask(self, lock, L, event):
        """A client has asked with this token, at the latest now."""
        lock.leases.append(L)
        valid = self.grants[L][0]['valid'] if L in self.grants else lock.now
        lock.take('a client asks', L, valid, event['fenced'], event['shares'], 0)

    def choose(self, lock, L, token):
        if lock.chosen(L): return
        voters = lock.quorum(lambda n: lock.voted(n, L) and lock.voted_from(n, L) <= lock.asked_at(L) and lock.proposal(n, L) <= token)
        lock.take('a quorum has voted', L, L, voters, token)

    def hold(self, lock, L, event):
        """A client has got a lock, or its lease has changed."""
        stored = lambda n: lock.stored(n, L) and lock.stored_from(n, L) <= lock.now
        self.grants[L].pop(0)
        if not lock.held(L):
            self.choose(lock, L, event['fence'])
            lock.take('the lock is held', L, lock.quorum(stored) if event['fence'] else ())
        if event['shares'] and not lock.shares(L): lock.take('a writer becomes a reader', L)
        if event['valid'] != lock.valid(L):
            lock.take('it is extended', L, lock.quorum(lambda n: lock.kept(n, L) and lock.kept_from(n, L) <= lock.now))
        if event['fence'] != lock.fence(L): lock.take('a holder gets the larger token', L, lock.quorum(stored))

    # --- nodes ---

    def change(self, lock, N, event):
        """A node has executed a script, or has read its old data after a restart."""
        keys, is_shared, now = {int(token): until for token, until in event['keys'].items()}, event['shared'], lock.now
        counter = event['counter'] or NO_COUNTER
        has_restarted = lock.votes_from(N) == now + redlock.Q
        floor = event['floor'] or NO_COUNTER
        if floor > lock.floor(N):
            lock.take('the floor is raised', N, floor)
        elif floor < lock.floor(N):
            lock.take('the floor expires', N, floor)
        if counter < lock.counter(N) <= floor: lock.take('a counter is swept', N, counter)
        for L in [L for L in lock.leases if lock.key(N, L) and L not in keys]:
            if now >= lock.until(N, L):
                lock.take('a key expires', N, L)
            else:
                # An attempt that never got the lock. The client gave it up, and so sent RELEASE.
                if not lock.held(L) and not self.grants.get(L): lock.take('a client releases or gives up', L)
                lock.take('RELEASE', N, L)
        # A writer that becomes a reader lets others in, so it comes before them.
        for L, until in sorted(keys.items(), key=lambda key: key[0] != event.get('extend')):
            # It was over.
            if L not in lock.leases: lock.leases.append(L)
            is_extended = event.get('extend') == L
            if lock.key(N, L) and not is_extended:
                if until != lock.until(N, L): lock.take('RELEASE, but the lock stays taken for a while', N, L, until)
            elif has_restarted and not is_extended:
                lock.take('a restarted node still has an old key', N, L, until, is_shared)
            elif lock.held(L) and (is_extended or counter == lock.counter(N)):
                # Not every extension makes the lease longer.
                if self.grants[L] and not lock.extending(L) and until >= self.grants[L][0]['valid']:
                    lock.take('an extension begins', L, self.grants[L][0]['valid'])
                lock.take('EXTEND', N, L, until, is_shared)
            elif not lock.key(N, L):
                lock.take('ACQUIRE', N, L, until, counter if lock.fenced(L) else 0, is_shared)
        L = event.get('raise')
        # After a larger one, it only raises the counter.
        is_late = lock.held(L) and event['fence'] < lock.fence(L)
        if L in keys and lock.fenced(L) and not is_late and (self.grants.get(L) or lock.held(L)):
            if not lock.held(L):
                self.choose(lock, L, event['fence'])
            elif lock.wanted(L) != event['fence']:
                lock.take('a holder needs a larger token', L, event['fence'])
            lock.take('RAISE', N, L)
        if has_restarted:
            lock.counter[N,] = counter
        elif counter > lock.counter(N):
            lock.take('a counter is raised', N, counter)
        elif counter < lock.counter(N):
            lock.take('a counter expires', N, counter)


if __name__ == '__main__':
    runs, taken = [], {}
    for line in fileinput.input():
        event = json.loads(line)
        if 'seed' in event: runs.append((event['seed'], []))
        else: runs[-1][1].append(event)
    runs, all_runs = [(seed, events) for seed, events in runs if events], len(runs)
    for seed, events in runs:
        try:
            for name in Run(events).taken: taken[name] = taken.get(name, 0) + 1
        except NotAStep as failure:
            print(f'seed {seed}: {failure}')
            sys.exit(1)
    print(f'{len(runs)} runs with {sum(len(events) for _, events in runs)} events took only proved steps:')
    for name, count in sorted(taken.items()): print(f'  {name}: in {count} runs')
    if len(runs) < all_runs: print(f'{all_runs - len(runs)} runs were left out, because clocks were set or corrected, or locks were taken away')
