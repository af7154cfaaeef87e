"""New database servers on loopback, and sessions that take statements as the manual writes them."""

from __future__ import annotations

import contextlib
import os
import pwd
import re
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import psycopg2
import pymysql

from manual import statements

# Only a failing test waits for this long, in seconds.
PATIENCE = 180
PASSWORD = "sesame"
ERRORS = (psycopg2.Error, pymysql.Error)


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(what)
        # InnoDB refreshes its lists of transactions only after nobody has read them for 0.1 s.
        time.sleep(0.2)


def is_worth_repeating(error: Exception) -> bool:
    """Whether an error is a serialization error or a deadlock."""
    if isinstance(error, psycopg2.Error):
        return error.pgcode in ("40001", "40P01")
    return error.args[0] in (1020, 1213)


class Session:
    """A connection in autocommit mode."""

    def __init__(self, connection: Any) -> None:
        self.connection = connection
        # How many rows the driver has counted for the last statement.
        self.row_count = 0

    def run(self, sql: str, **values: object) -> list[tuple[Any, ...]]:
        """Sends statements one by one, with placeholders such as `:token`, and returns the rows of the last one."""
        with self.connection.cursor() as cursor:
            for statement in statements(sql):
                cursor.execute(re.sub(r":(\w+)", r"%(\1)s", statement) if values else statement, values or None)
            self.row_count = cursor.rowcount
            return list(cursor.fetchall()) if cursor.description else []


def postgresql_url(port: int, user: str = "shop") -> str:
    return f"postgres://{user}:{PASSWORD}@127.0.0.1:{port}/postgres?sslmode=disable"


def connect_to_postgresql(port: int, user: str = "shop") -> Session:
    connection = psycopg2.connect(postgresql_url(port, user))
    connection.autocommit = True
    return Session(connection)


def postgresql_program(name: str) -> str:
    """The path of a program in the version that postgres.sh runs. Debian keeps some of them out of PATH."""
    return str(max(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"), default=name))


def connect_to_mysql(port: int, counts_found_rows: bool) -> Session:
    flags = pymysql.constants.CLIENT.FOUND_ROWS if counts_found_rows else 0
    return Session(
        pymysql.connect(host="127.0.0.1", port=port, user="shop", database="shop", autocommit=True, client_flag=flags))


@contextlib.contextmanager
def postgresql() -> Iterator[int]:
    """Runs a PostgreSQL, and gives its port."""
    script = Path(__file__).resolve().parents[1] / "chaos/postgres.sh"
    port = _free_port()
    with _folder() as folder:
        command = [str(script), str(folder / "server"), str(port), PASSWORD]
        with _server(command, folder, "ready to accept connections", signal.SIGQUIT):
            yield port


@contextlib.contextmanager
def mysql(server: str, initializer: list[str]) -> Iterator[int]:
    """Runs a MySQL or MariaDB, and gives its port. `initializer` is the command that fills a new data directory."""
    port = _free_port()
    with _folder() as folder:
        options = [f"--datadir={folder}/data", f"--tmpdir={folder}", "--innodb-flush-log-at-trx-commit=0"]
        command = _unprivileged(initializer + options)
        result = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=PATIENCE)
        if result.returncode != 0:
            raise RuntimeError(f"{initializer[0]} has failed: {result.stdout}{result.stderr}")
        setup = folder / "setup.sql"
        setup.write_text("CREATE DATABASE shop;\nCREATE USER shop@127.0.0.1;\nGRANT ALL ON *.* TO shop@127.0.0.1;\n")
        setup.chmod(0o644)
        options += [f"--init-file={setup}", f"--socket={folder}/socket", "--skip-name-resolve"]
        options += ["--bind-address=127.0.0.1", f"--port={port}", "--loose-mysqlx=OFF"]
        command = _unprivileged([server, "--no-defaults"] + options)
        with _server(command, folder, "ready for connections", signal.SIGKILL):
            yield port


def _unprivileged(command: list[str]) -> list[str]:
    """Has root run a command as `nobody`. With `--user` instead, mariadb-install-db would chown a system folder."""
    if os.getuid() != 0:
        return command
    return ["setpriv", "--reuid=nobody", f"--regid={pwd.getpwnam('nobody').pw_gid}", "--clear-groups"] + command


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


@contextlib.contextmanager
def _folder() -> Iterator[Path]:
    """A temporary folder. Root runs the servers as `nobody`, who may not enter root's own TMPDIR."""
    is_root = os.getuid() == 0
    with tempfile.TemporaryDirectory(prefix="redlock-sql.", dir="/tmp" if is_root else None) as folder:
        if is_root:
            subprocess.run(["chown", "nobody", folder], check=True)
        yield Path(folder)


@contextlib.contextmanager
def _server(command: list[str], folder: Path, ready: str, stop: signal.Signals) -> Iterator[None]:
    """Runs a server. Its log must say `ready` before anybody connects, because another program may have the port."""
    log = folder / "log"
    with log.open("wb") as output:
        process = subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    try:
        wait_until("the server starts", lambda: process.poll() is not None or ready.encode() in log.read_bytes())
        if process.poll() is not None:
            raise RuntimeError(f"{command[0]} has ended: {log.read_text(errors='replace')}")
        yield
    finally:
        process.send_signal(stop)
        process.wait()
