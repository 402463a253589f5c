"""Connections of an event loop whose other end is in memory."""

import asyncio

from fuzzfarm.targets.toolkit.world.memory_loop import MemoryLoop, MemoryTransport
from fuzzfarm.targets.toolkit.world.memory_network import Script


def test_a_connection_may_be_closed_after_its_loop() -> None:
    """Some clients close only when their process exits, which is not a bug."""
    loop = MemoryLoop()
    transport = MemoryTransport(loop, asyncio.Protocol(), Script())
    loop.close()
    transport.close()
    assert transport.is_closing()
