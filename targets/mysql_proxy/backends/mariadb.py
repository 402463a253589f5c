"""Starts a MariaDB primary and its replica, each with its own data directory."""

from __future__ import annotations

import contextlib
import os
import pathlib
import secrets
import shutil
import signal
from typing import Any, Final

import pymysql

from fuzzfarm.targets.discovery.requirements import program
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError, one_line
from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.toolkit.servers import starting
from fuzzfarm.targets.toolkit.servers.launcher import Launched
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.world.hang_detection import FROZEN, Patience
from fuzzfarm.targets.toolkit.world.process import StartError

NAME: Final = "fuzzfarm"
"""The name of the database and of its user, who can only read on the replica."""
ROOM_BYTES: Final = 200 << 20
"""The free disk space that both servers need together."""
FULL_BYTES: Final = 8 << 20
"""The free space below which the disk counts as full.

On a full disk, MariaDB blocks instead of failing.
"""
INSTALL_S: Final = deadlines.scaled(120.0)
"""Seconds that mariadb-install-db may take."""
_SMALL: Final = ("--innodb-log-file-size=8M", "--innodb-buffer-pool-size=32M", "--debug-no-sync")
_OPTIONS: Final = (
    "--bind-address=127.0.0.1", "--skip-name-resolve", "--socket=socket", "--log-warnings=0",
    "--innodb-flush-log-at-trx-commit=0", "--innodb-flush-method=nosync",
    "--innodb-file-per-table=0", "--innodb-stats-persistent=0", "--innodb-use-native-aio=0",
    "--character-set-server=utf8mb4", "--collation-server=utf8mb4_general_ci",
    "--max-allowed-packet=64M", "--max-connections=1000", "--innodb-lock-wait-timeout=10",
    "--max-binlog-size=8M", "--binlog-expire-logs-seconds=30", "--binlog-format=row",
    # A worker can be paused at any point while other jobs run, so the timeouts are long.
    "--connect-timeout=3600", "--net-read-timeout=3600", "--net-write-timeout=3600",
)  # fmt: skip
_USERS: Final = """SET sql_log_bin = 0;
DELETE FROM mysql.global_priv WHERE User IN ('root', '');
FLUSH PRIVILEGES;
CREATE DATABASE IF NOT EXISTS {0};
GRANT ALL ON *.* TO keeper@'127.0.0.1' IDENTIFIED BY '{1}';
GRANT ALL ON {0}.* TO {0}@'127.0.0.1' IDENTIFIED BY '{1}';
"""


class Servers:
    """The running primary (server ID 1) and replica (ID 2).

    The constructor raises MissingError if they do not start.
    """

    def __init__(self, folder: pathlib.Path) -> None:
        self.password = secrets.token_hex(12)
        self.ports: list[int] = []
        self.pids: list[int] = []
        self._servers: list[Launched] = []
        self._folder = folder
        if shutil.disk_usage(folder.parent).free < ROOM_BYTES:
            raise self._full()
        try:
            self._install()
            self._start("primary", "--server-id=1", "--log-bin=log")
            self._start("replica", "--server-id=2", "--read-only", "--relay-log=relay")
            primary, replica = self.ports
            source = f"MASTER_HOST='127.0.0.1', MASTER_PORT={primary}, MASTER_USER='keeper'"
            self._ask(replica, f"CHANGE MASTER TO {source}, MASTER_PASSWORD='{self.password}'")
            self._ask(replica, "START SLAVE")
        except (MissingError, StartError, OSError, pymysql.Error) as error:
            self.stop()
            raise MissingError(f"MariaDB does not start: {one_line(error)}") from error
        except SystemExit:  # the keeper is ending
            self.stop()
            raise

    def trouble(self) -> str:
        """Return what went wrong with the servers, such as "killed", or "" if they are healthy.

        Raise MissingError if their disk is full.
        """
        if shutil.disk_usage(self._folder).free < FULL_BYTES:
            raise self._full()
        for pid in self.pids:
            if Patience(pid).look() == FROZEN:
                return FROZEN
        try:
            self._ask(self.ports[0], "DO 1")
            running = self._ask(self.ports[1], "SHOW SLAVE STATUS")["Slave_SQL_Running"]
        except pymysql.Error:
            return "killed"
        return "" if running == "Yes" else "no longer replicating"

    def stop(self) -> None:
        """Kill the servers and remove their data."""
        for server in self._servers:
            server.stop()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _full(self) -> MissingError:
        return MissingError(
            f"the disk of {self._folder.parents[1]} is full: MariaDB needs {ROOM_BYTES >> 20} MiB; "
            "free some space, or set TMPDIR"
        )

    def _words(self, name: str, role: str) -> list[str]:
        root = ["--user=root"] if os.geteuid() == 0 else []
        folders = [f"--datadir={self._folder / role}", f"--tmpdir={self._folder}"]
        return [program(name) or name, "--no-defaults", *root, *folders, *_SMALL]

    def _install(self) -> None:
        self._folder.mkdir()
        (self._folder / "users.sql").write_text(_USERS.format(NAME, self.password), "ascii")
        words = [*self._words("mariadb-install-db", "primary"), "--skip-test-db", "--force"]
        _run_installer(words)
        # The sandbox suspends each `chmod`, which this process's timer could then interrupt.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
        try:
            shutil.copytree(self._folder / "primary", self._folder / "replica")
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def _start(self, role: str, *more: str) -> None:
        def answers(port: int) -> bool:
            with contextlib.suppress(pymysql.Error):
                return bool(self._ask(port, "SELECT 1"))
            return False

        words = [*self._words("mariadbd", role), f"--init-file={self._folder}/users.sql"]
        command = (*words, *_OPTIONS, *more, "--port={port}")
        self._servers.append(server := Launched(ServerSettings(role, command=command), answers))
        self.ports.append(server.address[1])
        self.pids.append(server.pid)

    def _ask(self, port: int, statement: str) -> Any:
        """Run a statement and return its first row as a dict."""
        login = {"user": "keeper", "password": self.password, "ssl_disabled": True}
        with pymysql.connect(
            host="127.0.0.1", port=port, read_timeout=deadlines.scaled(30.0), **login
        ) as connection:
            cursor = connection.cursor(pymysql.cursors.DictCursor)
            cursor.execute(statement)
            return cursor.fetchone()


def _run_installer(words: list[str]) -> None:
    """Run mariadb-install-db, and raise StartError if it fails or takes too long.

    Like every server, it runs in a process tree, which does not inherit a worker's memory limit.
    """
    settings = ServerSettings("mariadb-install-db", start_seconds=INSTALL_S)
    try:
        with contextlib.closing(ProcessTree()) as tree:
            starting.complete(tree, settings, (words, {}))
    except starting.NotStarted as problem:
        fix = problem.fix.replace("start_seconds", deadlines.VARIABLE)
        raise StartError(f"mariadb-install-db: {problem.cause}: {fix}") from None
