"""The adapters of the command parser of fakeredis, whose modules differ between releases."""

from __future__ import annotations

import importlib
import io
from collections.abc import Iterable
from types import ModuleType
from typing import Any, Final

from fuzzfarm.targets.resp.checks.deviations import (
    USUAL,
    not_a_command,
)
from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, Frame, ProtocolError
from fuzzfarm.targets.resp.interface import COMMANDS, Features, Implementation, incremental
from fuzzfarm.targets.resp.subjects.client_values import to_frame
from fuzzfarm.targets.resp.subjects.socket_pair import tcp_server
from fuzzfarm.targets.toolkit.deviations import Exemption

_FEATURES: Final = Features(reads=COMMANDS, linear=True)
DEVIATIONS: Final = (
    *USUAL,
    Exemption(
        "commands only",
        "a server reads only arrays of bulk strings from its clients",
        not_a_command,
    ),
)
"""The ways in which fakeredis differs from the contract."""


class _FakeredisDecoder:
    """A decoder that feeds fakeredis's command parser line by line, as its TCP handler does."""

    def __init__(self, socket_class: type[Any], documented: type[Exception]) -> None:
        self._commands: list[Frame] = []
        self._socket = socket_class(self._commands)
        self._documented = documented

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the commands that it completes."""
        try:
            for line in io.BytesIO(chunk):
                self._socket.sendall(line)
        except self._documented as error:
            raise ProtocolError(str(error), tuple(self._commands)) from error
        frames = list(self._commands)
        self._commands.clear()
        return frames


class _Dry(Exception):
    """A blocking reader needs more bytes than have arrived."""


class _Blocking(io.RawIOBase):
    """A stream that raises `_Dry` wherever a real stream would block."""

    def __init__(self, data: bytearray) -> None:
        self.data = data
        self.at = 0

    def readable(self) -> bool:
        """Return True, because the stream supports reading."""
        return True

    def readline(self, _size: int | None = -1, /) -> bytes:
        """Return the next complete line, or raise `_Dry`."""
        end = self.data.find(b"\n", self.at) + 1
        if not end:
            raise _Dry
        line = bytes(self.data[self.at : end])
        self.at = end
        return line

    def read(self, size: int = -1, /) -> bytes:
        """Return exactly `size` bytes, or raise `_Dry`. A negative size would block forever."""
        if size < 0 or self.at + size > len(self.data):
            raise _Dry
        data = bytes(self.data[self.at : self.at + size])
        self.at = self.at + size
        return data


class _FakeredisReaderDecoder:
    """A decoder for the blocking reader that fakeredis had before 2.33.

    A blocking read would wait in the middle of a command. This adapter instead restarts the command
    when more bytes arrive, which produces the same values.
    """

    def __init__(self, reader_class: type[Any]) -> None:
        self._data = bytearray()
        self._reader_class = reader_class

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the commands that it completes."""
        self._data += chunk
        stream = _Blocking(self._data)
        frames: list[Frame] = []
        done = 0
        while done < len(self._data):
            try:
                frames.append(to_frame(self._reader_class(stream).load()))
            except _Dry:
                break
            done = stream.at
        del self._data[:done]
        return frames


def _fakeredis_socket(base: type[Any]) -> type[Any]:
    """Return a subclass of the fake socket `base` that records commands instead of running them."""

    class Capturing(base):  # type: ignore[misc]
        """A fake socket without a server, which has only the parser and the attributes it uses."""

        class _server:
            server_type = "redis"

        _client_info: Final = {"raddr": "fuzz"}

        def __init__(self, commands: list[Frame]) -> None:
            self._commands = commands
            self._paused = False
            self._killed = False
            self._parser = self._parse_commands()
            self._parser.send(None)

        def __del__(self) -> None:
            """Do nothing, because no connection was opened."""

        def sendall(self, data: bytes) -> None:
            self._parser.send(data)

        def _process_command(self, fields: Iterable[bytes]) -> None:
            self._commands.append(Array(tuple(Bulk(bytes(field)) for field in fields)))

    return Capturing


def tcp_module() -> ModuleType:
    """Return the module of the TCP server."""
    for module_name in ("fakeredis._clients._tcp_server", "fakeredis._tcp_server"):
        try:
            return importlib.import_module(module_name)
        except ModuleNotFoundError as error:
            if error.name not in (module_name, "fakeredis._clients"):
                raise
    raise ModuleNotFoundError("fakeredis has no TCP server in this release", name="fakeredis")


def fakeredis() -> Implementation:
    """Return the adapter for the command parser of fakeredis's TCP server."""
    tcp = tcp_module()
    reader = getattr(tcp, "Reader", None)
    if reader is not None:
        return Implementation(
            name="fakeredis",
            read=incremental(lambda: _FakeredisReaderDecoder(reader)),
            serves=True,
            features=_FEATURES,
            resumes=False,
            serve=tcp_server(tcp),
            modules=("fakeredis",),
        )
    documented: type[Exception] = importlib.import_module("fakeredis._helpers").SimpleError
    try:
        module_name = "fakeredis._socket._base"
        base = importlib.import_module(module_name).BaseFakeSocket
    except ModuleNotFoundError:
        base = importlib.import_module("fakeredis._basefakesocket").BaseFakeSocket
    capturing = _fakeredis_socket(base)
    return Implementation(
        name="fakeredis",
        read=incremental(lambda: _FakeredisDecoder(capturing, documented)),
        serves=True,
        features=_FEATURES,
        serve=tcp_server(tcp),
        modules=("fakeredis",),
    )
