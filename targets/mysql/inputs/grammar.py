"""Generates a server's side of a connection, and damages it, for the check `hostile`."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.mysql.checks.servers.well_behaved import (
    SALT,
    column,
    eof,
    error,
    greeting,
    ok,
)
from fuzzfarm.targets.mysql.inputs import framing
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES
from fuzzfarm.targets.mysql.inputs.framing import Packet
from fuzzfarm.targets.mysql.reference.packets import NULL, write_integer, write_string
from fuzzfarm.targets.mysql.reference.results import MORE_RESULTS
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar, Tokens, editing

PRIVATE_FILE: Final = b"{private file}"
"""The text that the server replaces with the path of a file that it must not obtain."""
_PLUGINS: Final = (
    b"mysql_native_password", b"caching_sha2_password", b"sha256_password", b"mysql_clear_password",
    b"mysql_old_password", b"client_ed25519", b"dialog", b"",
)  # fmt: skip
"""The authentication methods of MySQL and MariaDB."""
_DURING_LOGIN: Final = (b"\1\3", b"\1\4", b"\1", b"\2Password: ", b"\5Password: ", b"\xfe")
"""The results of fast authentication, an empty public key, prompts, and the old switch."""
_TYPES: Final = (*range(20), *range(242, 256))
_CHARSETS: Final = (45, 63, 8, 255, 0)
_VALUES: Final = (
    b"", b"a", b"1", b"-1.5e10", b"2024-02-29", b"0000-00-00", b"2024-02-29 23:59:59.5",
    b"-838:59:59", b"{}", b"caf\xc3\xa9", b"\0\0\xc0\xff",
)  # fmt: skip
_AUTOCOMMIT: Final = 2
_LENGTHS: Final = (0, 1, 250, 251, 1 << 16, 1 << 24, (1 << 64) - 1)


def build(draw: Draw) -> bytes:
    """Generate a login and a few replies. Their packets are whole, but a value may not fit."""
    payloads = _login(draw)
    for _ in range(draw.integer(1, 3)):
        payloads += _reply(draw)
    return b"".join(bytes(Packet(0, payload)) for payload in payloads)


def _login(draw: Draw) -> list[bytes]:
    if draw.chance(0.7):
        return [greeting(), ok()]
    payloads = [greeting(plugin=draw.choice(_PLUGINS))]
    if draw.chance(0.7):
        payloads.append(b"\xfe" + draw.choice(_PLUGINS) + b"\0" + b"".join(SALT) + b"\0")
    payloads += (draw.choice(_DURING_LOGIN) for _ in range(draw.integer(0, 2)))
    return [*payloads, ok()]


def _reply(draw: Draw) -> list[bytes]:
    status = _AUTOCOMMIT | MORE_RESULTS if draw.chance(0.2) else _AUTOCOMMIT
    if draw.chance(0.3):
        return [draw.choice((ok(status), error(b"No"), bytes([NULL]) + PRIVATE_FILE))]
    width = draw.integer(1, 3)
    columns = [column(b"a", draw.choice(_TYPES), draw.choice(_CHARSETS)) for _ in range(width)]
    rows = [b"".join(_cell(draw) for _ in columns) for _ in range(draw.integer(0, 2))]
    return [write_integer(width), *columns, eof(), *rows, eof(status)]


def _cell(draw: Draw) -> bytes:
    return bytes([NULL]) if draw.chance(0.1) else write_string(draw.choice(_VALUES))


def _edit(draw: Draw, packets: Tokens) -> None:
    """Repeat, replace or damage one packet."""
    at = draw.integer(0, len(packets) - 1)
    if draw.chance(0.2):
        packets[at : at + 1] = [packets[at], draw.choice(packets)]
    elif draw.chance(0.2):
        packets[at] = draw.choice(packets)
    else:
        payload = packets[at][HEADER_BYTES:]
        offset = draw.integer(0, len(payload))
        middle = draw.choice((b"", draw.binary(1, 1), write_integer(draw.choice(_LENGTHS))))
        rest = payload[offset + 1 :] if draw.chance(0.6) else b""
        packets[at] = bytes(Packet(0, payload[:offset] + middle + rest))


GRAMMAR: Final = Grammar(
    build, tokens=framing.messages, change=editing(build, framing.messages, _edit)
)
