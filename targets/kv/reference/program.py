"""The reference server as a program, which listens on 127.0.0.1 until SIGTERM or SIGINT.

    python -m fuzzfarm.targets.kv.reference.program CONFIG [--port PORT] [--fault NAME]

It prints the port on which it listens.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import pathlib
import re
import signal
import sys
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kv.reference.configuration import ConfigurationError, read
from fuzzfarm.targets.kv.reference.session import Session, Tenants, encode
from fuzzfarm.targets.kv.reference.settings import ReferenceSettings
from fuzzfarm.targets.kv.subjects.reference_in_process import now_ms
from fuzzfarm.targets.resp.reference.parser import Decoder
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.wire.resp_client import Reply

HIGH_BYTES: Final = 1 << 20
"""The size of a client's unsent replies above which the server stops reading its commands."""


class ClientProtocol(asyncio.Protocol):
    """One client connection. Commands that arrive together are answered together."""

    def __init__(self, tenants: Tenants) -> None:
        self._session = Session(tenants)
        self._transport: asyncio.Transport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport and limit its write buffer."""
        assert isinstance(transport, asyncio.Transport)  # the server listens on TCP
        transport.set_write_buffer_limits(HIGH_BYTES)
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        """Run the received commands and send their replies."""
        assert self._transport is not None  # `connection_made` has run
        self._transport.write(self._session.receive(data))
        if self._session.closed:
            self._transport.close()

    def pause_writing(self) -> None:
        """Stop reading commands from a client that does not read its replies."""
        if self._transport is not None:
            self._transport.pause_reading()

    def resume_writing(self) -> None:
        """Resume reading commands once the client has read its replies."""
        if self._transport is not None:
            self._transport.resume_reading()


class Racing(ClientProtocol):
    """A connection with an injected race: INCR or SETNX reads now and writes later."""

    def data_received(self, data: bytes) -> None:
        """Run the received commands, but delay the racy write by two event loop iterations."""
        frames = Decoder().feed(data)
        words = [item.data for item in getattr(frames[0], "items", ())] if len(frames) == 1 else []
        name = words[0].upper() if words else b""
        if not faults.on(_RACES.get(name, "-")) or len(words) < 2:
            super().data_received(data)
            return
        before = self._session.execute((b"GET", words[1]))
        loop = asyncio.get_running_loop()
        loop.call_soon(loop.call_soon, self._write_late, words, before)

    def _write_late(self, words: Sequence[bytes], before: Reply) -> None:
        assert self._transport is not None  # `connection_made` has run
        reply: Reply = 0
        if words[0].upper() == b"INCR":
            number = before if isinstance(before, bytes) and before.isdigit() else b"0"
            reply = int(number) + 1
            self._session.execute((b"SET", words[1], b"%d" % reply))
        elif before is None:
            self._session.execute((b"SET", words[1], words[2]))
            reply = 1
        self._transport.write(encode(reply))


class Careless(ClientProtocol):
    """A connection with an injected bug in its handling of oversized or fragmented frames."""

    def __init__(self, tenants: Tenants) -> None:
        super().__init__(tenants)
        self._is_cut = False

    def data_received(self, data: bytes) -> None:
        """Run the received commands, unless they trigger the injected crash, hang or double
        reply."""
        assert self._transport is not None  # `connection_made` has run
        if faults.on("count-kills") and _TOO_MANY.search(data):
            print("assertion failed: a frame has fewer words than that", flush=True)
            os.abort()
        while faults.on("cut-line-hangs") and data.endswith(b"\r"):
            pass
        replies = self._session.receive(data)
        again = faults.on("cut-command-echoes") and self._is_cut
        self._transport.write(replies * (1 + again))
        self._is_cut = not data.endswith(b"\r\n")


_TOO_MANY: Final = re.compile(rb"\*[0-9]{10}")
_CARELESS: Final = ("count-kills", "cut-line-hangs", "cut-command-echoes")
_RACES: Final = {b"INCR": "counter-races", b"SETNX": "condition-races"}


async def serve(settings: ReferenceSettings, port: int) -> None:
    """Serve until SIGTERM or SIGINT."""
    loop = asyncio.get_running_loop()
    tenants = Tenants(settings, now_ms)
    kinds = {**dict.fromkeys(_RACES.values(), Racing), **dict.fromkeys(_CARELESS, Careless)}
    kind = kinds.get(faults.name(), ClientProtocol)
    server = await loop.create_server(lambda: kind(tenants), "127.0.0.1", port)
    print(f"listening on {server.sockets[0].getsockname()[1]}", flush=True)
    ended = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, ended.set)
    reaper = asyncio.create_task(_reap(tenants, settings.reap_ms / 1000))
    async with server:
        await ended.wait()
    reaper.cancel()


async def _reap(tenants: Tenants, pause_s: float) -> None:
    while True:
        await asyncio.sleep(pause_s)
        tenants.reap()


def main(arguments: Sequence[str]) -> int:
    """Run the server. Return exit code 0 after a signal, or 2 for an invalid configuration."""
    parser = argparse.ArgumentParser("fuzzfarm.targets.kv.reference.program", description=__doc__)
    parser.add_argument("config", help="Read the configuration from this JSON file or JSON text.")
    parser.add_argument(
        "--port", type=int, help="Listen on this port instead of the configured one."
    )
    parser.add_argument("--fault", default="", help="Inject the bug with this name.")
    given = parser.parse_args(arguments)
    try:
        text = given.config
        settings, port = read(text if text[:1] == "{" else pathlib.Path(text).read_text("utf-8"))
    except (OSError, ConfigurationError) as error:
        print(f"{given.config}: {error}", file=sys.stderr)
        return 2
    faults.plant(given.fault)
    asyncio.run(serve(settings, port if given.port is None else given.port))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
