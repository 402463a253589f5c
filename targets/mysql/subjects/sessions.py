"""Adapters that wrap each real client library in a `Session` with an in-memory server."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
from collections.abc import Callable, Coroutine, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.mysql.checks.client_session import Connect, ConnectOptions, Refused, Session
from fuzzfarm.targets.mysql.subjects.connector_session import connection_class
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.memory_loop import MemoryLoop
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket, Peer


@contextlib.contextmanager
def documented(*errors: type[BaseException]) -> Iterator[None]:
    """Convert the library's documented `errors` into `Refused` within the block."""
    try:
        yield
    except errors as error:
        raise Refused(type(error).__name__, str(error)[:200]) from None


def _known(call: Callable[..., Any], options: dict[str, Any]) -> dict[str, Any]:
    """Return the options that the installed release of `call` accepts."""
    names = inspect.signature(call).parameters
    return {name: value for name, value in options.items() if name in names}


def pymysql() -> Connect:
    """Return the connect function for PyMySQL, whose `Connection.connect(sock)` accepts any
    socket."""
    from pymysql import err
    from pymysql.connections import Connection

    def connect(peer: Peer, settings: ConnectOptions) -> Session:
        options = {
            "user": "root",
            "password": settings.password,
            "charset": settings.charset,
            "local_infile": settings.local_infile,
            "defer_connect": True,
            "ssl_disabled": True,
            "autocommit": None,
        }
        connection = Connection(**_known(Connection.__init__, options))
        with documented(err.MySQLError):
            connection.connect(MemorySocket(peer))
        return _Blocking(connection, err.MySQLError, settings)

    return connect


class _Blocking:
    """A session over a blocking PEP 249 connection."""

    def __init__(
        self, connection: Any, errors: type[BaseException], settings: ConnectOptions
    ) -> None:
        self._connection = connection
        self._errors = errors
        self._statement_bytes = settings.statement_bytes

    def _cursor(self) -> Any:
        cursor = self._connection.cursor()
        if self._statement_bytes:
            cursor.max_stmt_length = self._statement_bytes
        return cursor

    def execute(self, query: str, parameters: object) -> object:
        with documented(self._errors):
            cursor = self._cursor()
            cursor.execute(query, parameters)
            return _rows(cursor)

    def executemany(self, query: str, rows: Sequence[object]) -> object:
        with documented(self._errors):
            cursor = self._cursor()
            cursor.executemany(query, rows)
            return _rows(cursor)

    def callproc(self, name: str, parameters: Sequence[object]) -> object:
        with documented(self._errors):
            cursor = self._cursor()
            cursor.callproc(name, parameters)
            return None

    def ping(self) -> None:
        with documented(self._errors):
            self._connection.ping(reconnect=False)

    def reset(self) -> None:
        self.ping()

    def close(self) -> None:
        with contextlib.suppress(self._errors, OSError):
            self._connection.close()


def _rows(cursor: Any) -> object:
    """Return one list of rows for each result of the cursor."""
    results = []
    while True:
        results.append(list(cursor.fetchall()) if cursor.description else [])
        if not cursor.nextset():
            return results


def mysql_connector() -> Connect:
    """Return the connect function for the pure Python mysql-connector-python."""
    from mysql.connector import errors

    def connect(peer: Peer, settings: ConnectOptions) -> Session:
        connection = connection_class()()
        connection.peer = peer
        with documented(errors.Error):
            connection.connect(
                user="root",
                password=settings.password,
                charset=settings.charset,
                allow_local_infile=settings.local_infile,
                use_pure=True,
                ssl_disabled=True,
            )
        return _Connector(connection, errors.Error, settings)

    return connect


class _Connector(_Blocking):
    """A session for mysql-connector-python, which handles multiple results and resets in its own
    way.
    """

    def execute(self, query: str, parameters: object) -> object:
        with documented(self._errors):
            cursor = self._connection.cursor()
            # None means that there are no parameters, as an empty tuple does.
            cursor.execute(query, () if parameters is None else parameters)
            rows = [cursor.fetchall() if cursor.description else []]
            cursor.close()
            return rows

    def executemany(self, query: str, rows: Sequence[object]) -> object:
        with documented(self._errors):
            cursor = self._connection.cursor()
            cursor.executemany(query, rows)
            cursor.close()
            return None

    def reset(self) -> None:
        with documented(self._errors):
            self._connection.cmd_reset_connection()


def aiomysql() -> Connect:
    """Return the connect function for aiomysql on an in-memory event loop."""
    import aiomysql as library

    options = {"autocommit": None}
    return _on_loop(library.connect, library.Connection, library.MySQLError, options)


def asyncmy() -> Connect:
    """Return the connect function for asyncmy on an in-memory event loop."""
    import asyncmy as library
    from asyncmy import errors

    options = {"autocommit": None}
    return _on_loop(library.connect, None, errors.MySQLError, options)


def _on_loop(
    library_connect: Callable[..., Any],
    signature: Callable[..., Any] | None,
    errors: type[BaseException],
    more: dict[str, Any],
) -> Connect:
    loop = MemoryLoop()

    def connect(peer: Peer, settings: ConnectOptions) -> Session:
        loop.peer = peer
        options = {
            "user": "root",
            "password": settings.password,
            "charset": settings.charset,
            "local_infile": settings.local_infile,
            **more,
        }
        if signature is not None:
            options = _known(signature, options)

        async def opened() -> Any:
            return await library_connect(**options)

        connection = _run(loop, opened(), errors)
        return _Waiting(connection, errors, settings, loop)

    return connect


def _run(loop: MemoryLoop, running: Coroutine[Any, Any, Any], errors: type[BaseException]) -> Any:
    try:
        with documented(errors, asyncio.CancelledError):
            return loop.run_until_complete(running)
    except Violation:
        # The loop stopped with pending tasks, which would otherwise never finish.
        for task in asyncio.all_tasks(loop):
            task.cancel()
        loop.current = None
        with contextlib.suppress(Violation):
            loop.run_until_complete(asyncio.sleep(0))
        raise


class _Waiting:
    """A session over an asyncio connection, which runs the event loop until each call completes."""

    def __init__(
        self,
        connection: Any,
        errors: type[BaseException],
        settings: ConnectOptions,
        loop: MemoryLoop,
    ) -> None:
        self._connection = connection
        self._errors = errors
        self._statement_bytes = settings.statement_bytes
        self._loop = loop
        self._transport = loop.current

    def _until_done(self, running: Coroutine[Any, Any, object]) -> object:
        self._loop.current = self._transport
        return _run(self._loop, running, self._errors)

    def _run(self, use: Callable[[Any], Any]) -> object:
        async def used() -> object:
            async with self._connection.cursor() as cursor:
                if self._statement_bytes:
                    cursor.max_stmt_length = self._statement_bytes
                await use(cursor)
                results = []
                while True:
                    results.append(list(await cursor.fetchall()) if cursor.description else [])
                    if not await cursor.nextset():
                        return results

        return self._until_done(used())

    def execute(self, query: str, parameters: object) -> object:
        return self._run(lambda cursor: cursor.execute(query, parameters))

    def executemany(self, query: str, rows: Sequence[object]) -> object:
        return self._run(lambda cursor: cursor.executemany(query, rows))

    def callproc(self, name: str, parameters: Sequence[object]) -> object:
        return self._run(lambda cursor: cursor.callproc(name, parameters))

    def ping(self) -> None:
        self._until_done(self._connection.ping(reconnect=False))

    def reset(self) -> None:
        self.ping()

    def close(self) -> None:
        with contextlib.suppress(self._errors, OSError):
            self._connection.close()


ON_LOOP: Final[dict[str, Callable[[], Connect]]] = {"aiomysql": aiomysql, "asyncmy": asyncmy}
"""The factory of the connect function for each asyncio library, by package name."""
