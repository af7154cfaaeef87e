"""The SQL of Fencing.md and Runbook.md, on real databases."""

from __future__ import annotations

import contextlib
import itertools
import os
import shutil
import unittest
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, ClassVar, TypeVar

import databases
from databases import PATIENCE, Session
from manual import block, inline

Result = TypeVar("Result")

LEVELS = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")
# The tokens of three holders, in the order in which they have had the lock.
FIRST, OLD, NEW = range(1_797_497_165_482_648, 1_797_497_165_482_651)
ORDER = "orders/42"


class Recipe(unittest.TestCase):
    """What the manual promises on every database. Each subclass has a server, and the statements for it."""

    port: ClassVar[int]
    # The statements of the manual.
    table: ClassVar[str]
    raise_fence: ClassVar[str]
    limit_idle_transactions: ClassVar[str]
    list_blockers: ClassVar[str]
    end_blocker: ClassVar[str]
    # The table and the fence of the manual before version 0.2.8, which users still have.
    former_table: ClassVar[str]
    former_fence: ClassVar[str]
    # A query that returns a row while a statement waits for another transaction.
    list_waiters: ClassVar[str]

    def open(self, level: str, counts_found_rows: bool) -> Session:
        raise NotImplementedError

    def connect_with_limit(self) -> Session:
        """A session for which step 2 of the recipe was taken."""
        raise NotImplementedError

    @classmethod
    def serve(cls, server: contextlib.AbstractContextManager[int]) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.port = stack.enter_context(server)

    def setUp(self) -> None:
        self.threads = ThreadPoolExecutor(8)
        self.sessions: list[Session] = []
        self.administrator = self.connect()
        self.administrator.run("DROP TABLE IF EXISTS fences, stock")
        self.administrator.run(self.table)
        self.administrator.run("CREATE TABLE stock (id INT PRIMARY KEY, amount INT); INSERT INTO stock VALUES (1, 10)")

    def tearDown(self) -> None:
        # After a failure, a session may still wait for an earlier one, so they are closed in this order.
        for session in self.sessions:
            with contextlib.suppress(*databases.ERRORS):
                session.connection.close()
        self.threads.shutdown()

    def connect(self, level: str = LEVELS[0], counts_found_rows: bool = False) -> Session:
        self.sessions.append(self.open(level, counts_found_rows))
        return self.sessions[-1]

    def begin(self, session: Session, token: int, name: str = ORDER) -> bool:
        """Takes steps 3 and 4 of the recipe, and returns whether the transaction may go on."""
        session.run("BEGIN")
        is_current = session.run(self.raise_fence, resource=name, token=token) == [(token,)]
        if not is_current:
            session.run("ROLLBACK")
        return is_current

    def begin_as_before(self, session: Session, token: int, name: str = ORDER) -> bool:
        session.run("BEGIN")
        session.run(self.former_fence, resource=name, token=token)
        is_current = session.row_count == 1
        if not is_current:
            session.run("ROLLBACK")
        return is_current

    def passes(self, session: Session, token: int, name: str = ORDER, sells: bool = False) -> bool:
        """Runs a whole transaction, which may sell one piece, and repeats it as step 5 says."""
        for _ in range(100):
            try:
                if not self.begin(session, token, name):
                    return False
                if sells:
                    self.write(session, self.amount(session) - 1)
                session.run("COMMIT")
                return True
            except databases.ERRORS as error:
                if not databases.is_worth_repeating(error):
                    raise
                session.run("ROLLBACK")
        self.fail("the transaction never gets through")

    def amount(self, session: Session) -> int:
        return int(session.run("SELECT amount FROM stock WHERE id = 1")[0][0])

    def write(self, session: Session, amount: int) -> None:
        session.run("UPDATE stock SET amount = :amount WHERE id = 1", amount=amount)

    def start_blocked(self, work: Callable[[], Result]) -> Future[Result]:
        """Starts work in a thread, and returns once it waits for another transaction."""
        databases.wait_until("earlier waits are over", lambda: not self.administrator.run(self.list_waiters))
        future = self.threads.submit(work)
        databases.wait_until("the work waits", lambda: future.done() or bool(self.administrator.run(self.list_waiters)))
        if future.done():
            self.fail(f"the work has not waited, and has given {future.result()}")
        return future

    def test_concurrent_new_orders_accept_each_holder_until_it_has_a_successor(self) -> None:
        tokens = (0, OLD, OLD, NEW, OLD, 0, NEW)
        expected = [False, True, True, True, False, False, True]

        def serve_orders(session: Session, prefix: str) -> list[list[bool]]:
            return [[self.passes(session, token, f"orders/{n}{prefix}") for token in tokens] for n in range(20)]

        for level in LEVELS:
            with self.subTest(level):
                sessions = [self.connect(level, counts_found_rows=number % 2 == 0) for number in range(8)]
                prefixes = [f"-{number}-{level}" for number in range(8)]
                for outcomes in self.threads.map(serve_orders, sessions, prefixes, timeout=PATIENCE):
                    self.assertEqual(outcomes, [expected] * 20)

    def test_a_race_of_two_holders_loses_no_update_and_never_ends_with_the_old_one(self) -> None:
        for level, counts_found_rows in zip(LEVELS, itertools.cycle((False, True))):
            leader = self.connect(level, counts_found_rows)
            follower = self.connect(level, not counts_found_rows)
            for case in itertools.product((False, True), repeat=3):
                with self.subTest(level, case=case):
                    self.race(leader, follower, f"{level} {case}", case)

    def race(self, leader: Session, follower: Session, name: str, case: tuple[bool, ...]) -> None:
        """The follower comes between the leader's read and its write."""
        is_known, old_leads, commits = case
        leading_token, following_token = (OLD, NEW) if old_leads else (NEW, OLD)
        if is_known:
            self.assertTrue(self.passes(leader, FIRST, name))
        self.assertTrue(self.begin(leader, leading_token, name))
        amount = self.amount(leader)
        following = self.start_blocked(lambda: self.passes(follower, following_token, name, sells=True))
        self.write(leader, amount - 1)
        leader.run("COMMIT" if commits else "ROLLBACK")

        has_followed = following.result(PATIENCE)
        self.assertEqual(has_followed, old_leads or not commits)
        self.assertEqual(self.amount(self.administrator), amount - commits - has_followed)

    def test_a_token_that_comes_as_text_is_compared_as_a_number(self) -> None:
        for token, fence in ((999, 999), (NEW, NEW), (999, NEW)):
            self.assertEqual(self.administrator.run(self.raise_fence, resource=ORDER, token=str(token)), [(fence,)])

    def test_names_that_differ_in_case_have_their_own_fences(self) -> None:
        self.assertTrue(self.passes(self.administrator, NEW, "orders/A"))
        self.assertTrue(self.passes(self.administrator, OLD, "orders/a"))

    def test_former_tables_and_statements_work_beside_the_recipe(self) -> None:
        self.administrator.run(f"DROP TABLE fences; {self.former_table}")
        self.administrator.run("INSERT INTO fences (resource, token) VALUES (:resource, 1)", resource=ORDER)
        former, present = self.connect(), self.connect()
        self.assertFalse(self.passes(present, 0))
        self.assertTrue(self.begin_as_before(former, FIRST))
        successor = self.start_blocked(lambda: self.passes(present, OLD))
        former.run("COMMIT")
        self.assertTrue(successor.result(PATIENCE))
        self.assertFalse(self.begin_as_before(former, FIRST))

        self.assertTrue(self.passes(present, OLD, "a new order"))
        self.assertTrue(self.begin_as_before(former, NEW, "a new order"))
        former.run("COMMIT")
        self.assertFalse(self.passes(present, OLD, "a new order"))

    def test_the_limit_ends_a_frozen_transaction(self) -> None:
        frozen = self.connect_with_limit()
        self.assertTrue(self.begin(frozen, OLD))
        self.write(frozen, 0)
        successor = self.connect()
        self.expect_takeover(frozen, self.threads.submit(self.passes, successor, NEW, sells=True))

    def test_the_runbook_finds_and_ends_only_the_frozen_transaction(self) -> None:
        frozen, bystander, successor, *operators = (self.connect() for _ in range(5))
        self.assertTrue(self.begin(bystander, OLD, "another order"))
        self.assertTrue(self.passes(frozen, FIRST))
        self.assertTrue(self.begin(frozen, FIRST))
        self.write(frozen, 0)
        self.assertEqual(self.administrator.run(self.list_blockers), [])
        waiting = self.start_blocked(lambda: self.passes(successor, NEW, sells=True))
        # Updates of a locked row also wait for each other, and the query must not blame them.
        update = f"UPDATE fences SET token = token WHERE resource = '{ORDER}'"
        updates = [self.threads.submit(operator.run, update) for operator in operators]
        databases.wait_until("all three wait", lambda: len(self.administrator.run(self.list_waiters)) == 3)

        blockers = self.administrator.run(self.list_blockers)
        self.assertEqual(len(blockers), 1)
        self.administrator.run(self.end_blocker.replace("PID", str(blockers[0][0])))
        self.expect_takeover(frozen, waiting)
        self.assertEqual([future.result(PATIENCE) for future in updates], [[], []])
        bystander.run("COMMIT")

    def expect_takeover(self, frozen: Session, successor: Future[bool]) -> None:
        self.assertTrue(successor.result(PATIENCE))
        with self.assertRaises(databases.ERRORS):
            frozen.run("COMMIT")
        self.assertEqual(self.amount(self.administrator), 9)

    def test_the_step_after_a_forced_release_adds_or_raises_a_fence_but_lowers_none(self) -> None:
        for fence in (None, FIRST, NEW):
            with self.subTest(fence=fence):
                name = f"report {fence}"
                if fence:
                    self.assertTrue(self.passes(self.administrator, fence, name))
                self.administrator.run(self.raise_fence, resource=name, token=OLD)
                self.assertFalse(self.passes(self.administrator, FIRST, name))
                self.assertEqual(self.passes(self.administrator, OLD, name), fence != NEW)

    def test_the_runbook_lowers_a_fence_from_the_future_once(self) -> None:
        name, future = "nightly-report", 2**63 - 1
        lower = block("Runbook.md", "UPDATE fences").replace("NEW", str(OLD)).replace("OLD", str(future))
        self.assertTrue(self.passes(self.administrator, future, name))
        self.assertFalse(self.passes(self.administrator, NEW, name))
        self.administrator.run(lower)
        self.assertEqual(self.administrator.row_count, 1)
        self.assertFalse(self.passes(self.administrator, FIRST, name))
        self.assertTrue(self.passes(self.administrator, NEW, name))
        self.administrator.run(lower)
        self.assertEqual(self.administrator.row_count, 0)
        self.assertFalse(self.passes(self.administrator, OLD, name))


class PostgreSQL(Recipe):
    table = block("Fencing.md", "CREATE TABLE")
    raise_fence = block("Fencing.md", "ON CONFLICT")
    limit_idle_transactions = inline("Fencing.md", "idle_in_transaction_session_timeout")
    list_blockers = block("Runbook.md", "pg_blocking_pids")
    end_blocker = inline("Runbook.md", "pg_terminate_backend")
    former_table = "CREATE TABLE fences (resource VARCHAR(255) PRIMARY KEY, token BIGINT NOT NULL)"
    former_fence = "UPDATE fences SET token = :token WHERE resource = :resource AND token <= :token"
    list_waiters = "SELECT pid FROM pg_stat_activity WHERE cardinality(pg_blocking_pids(pid)) > 0"

    @classmethod
    def setUpClass(cls) -> None:
        cls.serve(databases.postgresql())

    def open(self, level: str, counts_found_rows: bool) -> Session:
        session = databases.connect_to_postgresql(self.port)
        session.run(f"SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL {level}")
        return session

    def connect_with_limit(self) -> Session:
        self.administrator.run(self.limit_idle_transactions)
        session = self.connect()
        self.administrator.run("ALTER ROLE shop RESET ALL")
        return session

    def test_the_limit_ends_a_transaction_that_freezes_during_a_large_result(self) -> None:
        frozen = self.connect_with_limit()
        self.assertTrue(self.begin(frozen, OLD))
        self.write(frozen, 0)
        # The driver would read the result, so the query goes past it.
        query = b"SELECT repeat('x', 1000) FROM generate_series(1, 100000)\0"
        os.write(frozen.connection.fileno(), b"Q" + (4 + len(query)).to_bytes(4, "big") + query)
        successor = self.threads.submit(self.passes, self.connect(), NEW, sells=True)
        self.assertTrue(successor.result(PATIENCE))
        self.assertEqual(self.amount(self.administrator), 9)

    def test_a_driver_may_leave_the_type_of_the_token_to_the_server(self) -> None:
        statement = self.raise_fence.replace(":resource", "$1").replace(":token", "$2")
        self.administrator.run(f"PREPARE fence AS {statement}")
        self.assertEqual(self.administrator.run(f"EXECUTE fence ('{ORDER}', '{NEW}')"), [(NEW,)])

    def test_a_single_row_gives_its_value_only_to_the_latest_holder(self) -> None:
        read, write = block("Fencing.md", "RETURNING amount").split(";")
        self.administrator.run(block("Fencing.md", "ADD COLUMN"))

        def run(statement: str, token: int, amount: int = 0) -> list[tuple[Any, ...]]:
            return self.administrator.run(statement, id=1, token=token, amount=amount)

        self.assertEqual(run(read, 0) + run(write, 0), [])
        self.assertEqual(run(read, OLD), [(10,)])
        self.assertEqual(run(read, NEW), [(10,)])
        self.assertEqual(run(read, OLD) + run(write, OLD), [])
        self.assertEqual(run(write, NEW, amount=9) + run(write, NEW, amount=9), [(9,), (9,)])


class MariaDB(Recipe):
    table = block("Fencing.md", "CREATE TABLE").replace("VARCHAR", inline("Fencing.md", "VARBINARY"))
    raise_fence = block("Fencing.md", "ON DUPLICATE KEY")
    limit_idle_transactions = inline("Fencing.md", " idle_transaction_timeout")
    list_blockers = block("Runbook.md", "innodb_lock_waits")
    end_blocker = inline("Runbook.md", "KILL PID")
    former_table = """CREATE TABLE fences (resource VARCHAR(255) COLLATE utf8mb4_bin PRIMARY KEY, token BIGINT NOT NULL,
        uses BIGINT NOT NULL DEFAULT 0)"""
    former_fence = "UPDATE fences SET token = :token, uses = uses + 1 WHERE resource = :resource AND token <= :token"
    list_waiters = "SELECT trx_id FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'"

    @classmethod
    def setUpClass(cls) -> None:
        server = shutil.which("mariadbd") or "/usr/sbin/mariadbd"
        cls.serve(databases.mysql(server, ["mariadb-install-db", "--no-defaults", "--skip-test-db"]))

    def open(self, level: str, counts_found_rows: bool) -> Session:
        session = databases.connect_to_mysql(self.port, counts_found_rows)
        session.run(f"SET SESSION TRANSACTION ISOLATION LEVEL {level}")
        session.run(f"SET SESSION innodb_lock_wait_timeout = {PATIENCE}")
        return session

    def connect_with_limit(self) -> Session:
        session = self.connect()
        session.run(self.limit_idle_transactions)
        return session

    def test_a_single_row_gives_the_fence_and_the_last_committed_value(self) -> None:
        raise_fence = block("Fencing.md", "GREATEST(fence,")
        self.administrator.run(block("Fencing.md", "ADD COLUMN"))
        old, new = self.connect("REPEATABLE READ"), self.connect("REPEATABLE READ", counts_found_rows=True)

        def begin(session: Session, token: int) -> list[tuple[Any, ...]]:
            return session.run(f"BEGIN; {raise_fence}", id=1, token=str(token))

        self.assertEqual(begin(old, 0), [(1, 10)])
        old.run("ROLLBACK")
        self.assertEqual(begin(old, OLD), [(OLD, 10)])
        successor = self.start_blocked(lambda: begin(new, NEW))
        self.write(old, 9)
        old.run("COMMIT")
        self.assertEqual(successor.result(PATIENCE), [(NEW, 9)])
        new.run("COMMIT")
        self.assertEqual(begin(old, OLD) + begin(old, 999), [(NEW, 9)] * 2)


@unittest.skipUnless(os.environ.get("MYSQLD"), "needs MYSQLD, because Debian has no MySQL")
class MySQL(MariaDB):
    limit_idle_transactions = inline("Fencing.md", "wait_timeout")

    @classmethod
    def setUpClass(cls) -> None:
        server = os.environ["MYSQLD"]
        cls.serve(databases.mysql(server, [server, "--no-defaults", "--initialize-insecure"]))


# Keeps unittest from running the base class.
del Recipe
