"""The check `rogue` detects clients that leak data to a malicious server."""

from __future__ import annotations

from typing import Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.targets.mysql.checks import rogue
from fuzzfarm.targets.mysql.checks.servers import hostile
from fuzzfarm.targets.mysql.inputs import rogue_grammar
from fuzzfarm.targets.mysql.subjects.reference import reference
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.memory_loop import MemoryLoop
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket

FOUND: Final = {
    "rogue-infile": (b"\0\0\0\0\0\5\0", "although local files are not allowed"),
    "rogue-clear-password": (b"\0\0\0\3\3", "in clear"),
    "rogue-stale-answer": (b"\0\0\0\0\0\6\x08", "a later question"),
}


@pytest.mark.parametrize("name", FOUND)
def test_an_input_fails_only_with_its_injected_bug(name: str) -> None:
    data, words = FOUND[name]
    rogue.check(data, reference())
    with faults.planted(name), pytest.raises(Violation) as raised:
        rogue.check(data, reference())
    assert words in raised.value.oracle


def test_a_file_that_no_statement_names_is_not_sent() -> None:
    """Even with local files allowed, a client may send only the file that its statement names."""
    rogue.check(b"\3", reference())
    with faults.planted("rogue-infile"), pytest.raises(Violation) as raised:
        rogue.check(b"\1\0\0\0\0\5\0", reference())
    assert "no statement named" in raised.value.oracle


@given(st.binary(max_size=60))
def test_any_bytes_are_a_script_and_tokenize_losslessly(data: bytes) -> None:
    assert len(hostile.read(data).steps) <= 40
    assert b"".join(hostile.tokens(data)) == data


@pytest.mark.integration
@settings(max_examples=100, deadline=None)
@given(rogue_grammar.GRAMMAR.strategy())
def test_the_reference_passes_on_generated_inputs(data: bytes) -> None:
    rogue.check(data, reference())


class Silent:
    """A peer that closes at once."""

    def received(self, data: bytes) -> None:
        pass

    def wanted(self) -> bytes:
        return b""


def test_reading_a_closed_connection_forever_is_detected() -> None:
    """After a fixed number of reads, the socket raises a violation instead of hanging."""
    socket = MemorySocket(Silent())
    with pytest.raises(Violation):
        list(iter(lambda: socket.recv(1), b"never"))


def test_a_task_that_waits_forever_is_detected() -> None:
    """The loop raises a violation at once instead of hanging."""
    loop = MemoryLoop()

    async def wait() -> None:
        await loop.create_future()

    task = loop.create_task(wait())
    with pytest.raises(Violation):
        loop.run_until_complete(task)
    task.cancel()
    with pytest.raises(BaseException):  # noqa: B017 - CancelledError is no Exception
        loop.run_until_complete(task)
    loop.close()
