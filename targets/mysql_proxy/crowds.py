"""Runs more clients than a pool may have connections, in the way that any correct proxy allows."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.mysql_proxy.client import Client
from fuzzfarm.targets.mysql_proxy.transcript import Entry

if TYPE_CHECKING:
    from fuzzfarm.targets.mysql_proxy.rig import Rig

READ: Final = ("SELECT 1",)
"""The first statement of a client, which shows that the proxy serves it."""
TRANSACTION: Final = ("BEGIN", *READ)
"""The first statements of a client that needs a server connection for itself."""
QUIET_S: Final = 0.5
"""The time without a further served client after which the pool counts as full."""
POLL_S: Final = 0.01
_FULL: Final = frozenset((1040, 1203, 1226, 9001))
"""The codes of MySQL's errors for too many connections, and that of ProxySQL's pool timeout."""
Work = Callable[[int, Client], Awaitable[None]]


def means_full(error: BaseException | None) -> bool:
    """Return whether an error states that no connection is free."""
    return isinstance(error, ServerError) and error.code in _FULL


async def serve(
    rig: Rig, count: int, first: Sequence[str], work: Work | None = None, quiet_s: float = QUIET_S
) -> list[Entry]:
    """Run `count` clients, and return the last of `first` for each that was served before any left.

    Each client sends `first`, and waits until the proxy serves no further one. It then does its
    `work` and leaves, which makes room for those that the proxy has queued or turned away.
    """
    served: list[Entry] = []
    is_released = asyncio.Event()

    async def run_client(number: int) -> None:
        client = await rig.connect(first=first)
        if not is_released.is_set():
            served.append(client.latest)
        await is_released.wait()
        if work is not None:
            await work(number, client)
        client.reset()

    async def release() -> None:
        quiet_polls, before = 0, 0
        while before < count and (quiet_polls * POLL_S < quiet_s or before < _owed(rig)):
            await asyncio.sleep(POLL_S)  # the rig reports a hang or a refusal if this never ends
            quiet_polls = quiet_polls + 1 if len(served) == before else 0
            before = len(served)
        is_released.set()

    await asyncio.gather(release(), *map(run_client, range(count)))
    return served


def _owed(rig: Rig) -> int:
    """Return the number of clients to wait for. None may be turned away below a declared limit."""
    is_refusing = any(entry.error for entry in rig.transcript.waiting())
    if is_refusing and not rig.stand.shares_pool:
        return rig.stand.pool or 1
    return 1
