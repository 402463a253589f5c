"""The state machine of the check `session`."""

from __future__ import annotations

import functools
from collections.abc import Awaitable, Callable, Container, Sequence
from typing import Any, ClassVar, Final

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule

from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.failures import Taken
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.session import statements as answer
from fuzzfarm.targets.mysql_proxy.session.clients import COLLATIONS, WAYS, Clients
from fuzzfarm.targets.mysql_proxy.session.course import Course
from fuzzfarm.targets.toolkit.oracles import Violation

CLIENT: Final = st.sampled_from((0, 0, 0, 1, 1, 2))
NAMES: Final = st.sampled_from(tuple(COLLATIONS))
PAUSES_S: Final = (3.0, 3.0, 0.6, 1.5, 3.0, 400.0)
"""Pause lengths: longer than the sticky window (3), long enough for a ping (0.6), within the window
(1.5), and longer than the idle limit (400).
"""
USES: Final = (
    "execute",
    "send data",
    "reset",
    "take data back",
    "close",
    "write and execute",
    "widen and execute",
)
_IN_A_ROW: Final = (
    *answer.SETTINGS,
    *answer.WRITES[:3] * 4,
    *answer.READS,
    *answer.BINDS,
    "BEGIN",
    "COMMIT",
)
_BETWEEN: Final = {
    "a write": answer.WRITES[1:2],
    "a commit": ("COMMIT", "SET autocommit = 1"),
    "many settings": answer.SETTINGS[:12],
}
_SHARED: Final = {
    "reads": answer.PREPARED[:4],
    "writes": answer.PREPARED[2:6],
    "a variable": answer.PREPARED[6:7],
    "a lock and a setting": answer.PREPARED[7:9],
}
Step = Callable[..., Awaitable[None]]


def step(**strategies: st.SearchStrategy[Any]) -> Callable[[Step], Any]:
    """Return a decorator that turns a coroutine into a Hypothesis rule."""

    def decorate(work: Step) -> Any:
        @functools.wraps(work)
        def run(self: Sessions, **drawn: Any) -> None:
            self.course.take((work.__name__, drawn), lambda: work(self, **drawn))

        # mypy cannot rule out a strategy named `target`, which `rule` expects to be a bundle.
        return rule(**strategies)(run)  # type: ignore[call-overload]  # none is called `target`

    return decorate


class Sessions(RuleBasedStateMachine):
    """A state machine with up to three clients.

    At the end, each client's session state is compared, and so is that of a new client.
    """

    rig: ClassVar[Rig]

    def __init__(self) -> None:
        super().__init__()
        self.course = Course(self.rig)

    @property
    def clients(self) -> Clients:
        """The current clients. A failure may have replaced the earlier ones."""
        return self.course.clients

    def teardown(self) -> None:
        """Compare the final session states, end the test case, and raise one of its failures."""
        self.course.end()
        if failure := self.course.chosen_failure():
            raise failure

    async def _send(self, client: int, *texts: str) -> None:
        await (await self.clients.get(client)).send(*texts)

    @step(client=CLIENT, text=st.sampled_from((*answer.READS, *answer.LOCKS)))
    async def read(self, client: int, text: str) -> None:
        """Run a read, possibly a locking one."""
        await self._send(client, text)

    @step(client=CLIENT)
    async def look(self, client: int) -> None:
        """Query the settings and the rows, using reads that do not pin the session."""
        await self._send(client, answer.SETTINGS_SEEN, answer.ROWS)

    @step(client=CLIENT, text=st.sampled_from(answer.WRITES))
    async def write(self, client: int, text: str) -> None:
        """Run a write and immediately read the rows back."""
        await self._send(client, text, answer.ROWS)

    @step(client=CLIENT, text=st.sampled_from(answer.CONTROLS))
    async def control(self, client: int, text: str) -> None:
        """Begin or end a transaction, or send a statement that only looks as if it did."""
        await self._send(client, text)

    @step(
        client=CLIENT,
        begin=st.sampled_from(answer.BEGINS),
        pause_s=st.sampled_from((0.0, 3.0)),
        end=st.sampled_from((*answer.COMMITS, "ROLLBACK", "ROLLBACK TO SAVEPOINT s")),
    )
    async def transact(self, client: int, begin: str, pause_s: float, end: str) -> None:
        """Write in a transaction that may take some time, end it, and read the rows.

        Before the read, another client runs a statement and takes the connection if the proxy has
        released it.
        """
        await self._send(client, begin, answer.WRITES[0], "SAVEPOINT s", answer.WRITES[1])
        await self.clients.pause(pause_s)
        await self._send(client, end)
        await self._send(client + 1, "DO 0")
        await self._send(client, answer.ROWS)

    @step(client=CLIENT, texts=st.lists(st.sampled_from(answer.SETTINGS), min_size=1, max_size=4))
    async def set(self, client: int, texts: list[str]) -> None:
        """Change settings or the schema, with statements that may fail."""
        await self._send(client, *texts)

    @step(client=CLIENT, texts=st.lists(st.sampled_from(answer.SETTINGS), min_size=2, max_size=4))
    async def set_between_reads(self, client: int, texts: list[str]) -> None:
        """Connect a new client, whose reads may go to a replica, and query its settings after each
        change.
        """
        twins = await self.clients.replace(client)
        for text in texts:
            await twins.send(text, answer.SETTINGS_SEEN)

    @step(
        text=st.sampled_from(answer.PREPARED),
        first=st.sampled_from(("DO 0", "DO 0", *answer.BEGINS[:2])),
        between=st.sampled_from(tuple(_BETWEEN)),
    )
    async def live_a_statement(self, text: str, first: str, between: str) -> None:
        """Have a new client prepare a statement, execute it twice, and close it."""
        twins = await self.clients.replace(1)
        await twins.send(first)
        if statement := await self.clients.prepare(twins, text):
            await twins.send("DO 0")  # gets the status, which a PREPARE reply lacks
            await twins.execute(statement)
            await twins.send(*_BETWEEN[between])
            await twins.execute(statement)
            await self.clients.close(twins, statement)

    @step(is_prepared=st.booleans())
    async def read_first(self, is_prepared: bool) -> None:
        """Have a new client begin with a read, which nothing keeps from a replica."""
        twins = await self.clients.replace(1)
        if not is_prepared:
            await twins.send(answer.ROWS)
        elif statement := await self.clients.prepare(twins, answer.ROWS):
            await twins.execute(statement)

    @step(kind=st.sampled_from(tuple(_SHARED)))
    async def follow_a_client(self, kind: str) -> None:
        """Have a new, unpinned client prepare the same statements as its predecessor.

        It writes, executes them after a pause, and queries its session after another client has
        written.
        """
        for _ in range(2):
            twins = await self.clients.replace(0)
            statements = [await self.clients.prepare(twins, text) for text in _SHARED[kind]]
        await twins.send(answer.WRITES[1])
        await self.clients.pause(3.0)
        for statement in filter(None, statements):
            await twins.execute(statement)
        await self._send(1, answer.WRITES[1])
        await twins.send(answer.SETTINGS_SEEN, *answer.STATE_SEEN)

    @step(client=CLIENT, text=st.sampled_from((*answer.BINDS, *answer.STATE_SEEN)))
    async def bind(self, client: int, text: str) -> None:
        """Use state that belongs to one connection: variables, temporary tables and locks."""
        await self._send(client, text)

    @step(client=CLIENT, texts=st.lists(st.sampled_from(_IN_A_ROW), min_size=2, max_size=3))
    async def in_one_packet(self, client: int, texts: list[str]) -> None:
        """Send several statements in one query."""
        await self._send(client, "; ".join(texts))

    @step(client=CLIENT, text=st.sampled_from(answer.WARNS), other=CLIENT)
    async def ask_for_warnings(self, client: int, text: str, other: int) -> None:
        """Cause a warning, and query it after another client has run a statement."""
        await self._send(client, text)
        if await self.clients.get(other) is not await self.clients.get(client):
            await self._send(other, answer.ROWS)
        await self._send(client, "SHOW WARNINGS")

    @step(client=CLIENT, text=st.sampled_from(answer.PREPARED), twice=st.booleans())
    async def prepare(self, client: int, text: str, twice: bool) -> None:
        """Prepare a statement.

        If `twice` is true, prepare it again, close the first copy and execute the second.
        """
        twins = await self.clients.get(client)
        first = await self.clients.prepare(twins, text)
        if twice and first and await self.clients.prepare(twins, text):
            await self.clients.close(twins, first)
            await twins.execute(twins.prepared[-1])

    @step(text=st.sampled_from((*answer.SETTINGS * 2, *answer.BINDS, *answer.WRITES)))
    async def visit(self, text: str) -> None:
        """Have a new client send one seemingly harmless statement and disconnect.

        The next client then queries its settings on a replica and on the primary.
        """
        await (await self.clients.replace(2)).send(text)
        twins = await self.clients.replace(2)
        await twins.send(answer.SETTINGS_SEEN, "BEGIN", answer.SETTINGS_SEEN, "ROLLBACK")

    @step(
        client=CLIENT,
        which=st.integers(0, 3),
        uses=st.lists(st.sampled_from(USES), min_size=1, max_size=3),
    )
    async def use_statement(self, client: int, which: int, uses: list[str]) -> None:
        """Use one of the client's prepared statements, even a closed one.

        Prepare one first if there is none.
        """
        twins = await self.clients.get(client)
        if not twins.prepared and not await self.clients.prepare(twins, answer.PREPARED[which]):
            return
        statement = twins.prepared[which % len(twins.prepared)]
        for use in uses:
            if use.startswith("write"):
                await twins.send(answer.WRITES[1])
            elif use.startswith("widen"):
                await self.clients.widen()
            if use == "close":
                await self.clients.close(twins, statement)
            elif use == "take data back":
                await twins.send_data(statement)
                await twins.reset(statement)
            else:
                way = {"send data": twins.send_data, "reset": twins.reset}.get(use, twins.execute)
                await way(statement)

    @step(
        client=CLIENT,
        name=st.sampled_from(("PING", "INIT_DB", "RESET", "CHANGE_USER")),
        names=NAMES,
    )
    async def command(self, client: int, name: str, names: str) -> None:
        """Send a command other than a query. `names` is the character set for a new login."""
        twins = await self.clients.get(client, names)
        if name in ("RESET", "CHANGE_USER"):
            await twins.begin_anew(None if name == "RESET" else COLLATIONS[names])
        else:
            command = wire.PING if name == "PING" else wire.USE + b"information_schema"
            await twins.command(f"COM_{name}", command)

    @step(client=CLIENT, way=st.sampled_from(WAYS), names=NAMES)
    async def leave(self, client: int, way: str, names: str) -> None:
        """Replace a client with a new one that uses the character set `names` and must see default
        settings.
        """
        await (await self.clients.replace(client, way, names)).send(answer.SETTINGS_SEEN)

    @step(seconds=st.sampled_from(PAUSES_S))
    async def pause(self, seconds: float) -> None:
        """Let time pass without sending anything."""
        await self.clients.pause(seconds)


def machine(rig: Rig) -> type[Sessions]:
    """Return the state machine class for a proxy."""
    return type("Sessions", (Sessions,), {"rig": rig})


def replay(
    rig: Rig, steps: Sequence[Taken], kept: Container[int] | None = None, column: str = ""
) -> list[Violation]:
    """Take steps, and return all failures. See `Shared` for the ways to leave parts out."""
    sessions = machine(rig)()
    sessions.clients.shared.kept, sessions.clients.shared.column = kept, column
    for name, drawn in steps:
        if sessions.course.restarts:
            break
        getattr(sessions, name)(**drawn)
    sessions.course.end(is_thorough=True)
    return sessions.course.failures
