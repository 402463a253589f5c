"""The free memory of a user's server, which decides whether the farm may send it a load.

At its memory limit a server evicts keys of every database, or rejects the writes of every client.
Each policy harms the user, so the farm stays well below the limit whatever the policy is.
"""

from __future__ import annotations

import dataclasses
import math
import re
from typing import Final

from fuzzfarm.targets.kv.inputs.commands import Ask
from fuzzfarm.targets.toolkit.servers.settings import TABLE
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Hung, Malformed, Refusal, Reply

MIB: Final = 1 << 20
SMALL_BYTES: Final = 2 * MIB
"""Least load that is assumed. It covers the connections and keys of a usual input many times."""
MARGIN: Final = 2
"""Free memory required for each byte of a load. The rest is for other workers and clients."""
_FIELD: Final = re.compile(
    rb"^(used_memory|maxmemory|maxmemory_policy|total_system_memory):([\w-]{1,40})\r?$",
    re.MULTILINE,
)
_DECLARE: Final = f"set free_memory_mib in [{TABLE}.NAME]"


@dataclasses.dataclass(frozen=True, slots=True)
class Headroom:
    """The free memory of a server, and the parts of the message for a load that does not fit."""

    free_bytes: float
    risk: str
    """The consequence of too much load, as a verb phrase such as "evict your keys"."""
    reason: str
    fix: str
    is_known: bool = True

    def fits(self, load_bytes: int) -> bool:
        """Return whether a load may be sent."""
        return _required(load_bytes) <= self.free_bytes

    def objection(self, what: str, load_bytes: int) -> str:
        """Return the cause and the fix for a load that does not fit."""
        required = math.ceil(_required(load_bytes) / MIB)
        return f"{what} could {self.risk}: it needs {required} MiB free, {self.reason}; {self.fix}"


def _required(load_bytes: int) -> int:
    return MARGIN * max(load_bytes, SMALL_BYTES)


def reported(info: Reply) -> Headroom | None:
    """Return the headroom in a reply to `INFO memory`, or None if it lacks limit or usage."""
    fields = dict(_FIELD.findall(info)) if isinstance(info, bytes) else {}
    numbers = {name: int(value) for name, value in fields.items() if value.isdigit()}
    if b"used_memory" not in numbers or b"maxmemory" not in numbers:
        return None
    used, limit = numbers[b"used_memory"], numbers[b"maxmemory"]
    if not limit:
        free = (numbers.get(b"total_system_memory") or math.inf) - used
        reason = f"and the server's machine has at most {max(free, 0) / MIB:.1f} MiB"
        return Headroom(free, "exhaust the server's memory", reason, "use a larger machine")
    policy = fields.get(b"maxmemory_policy", b"unknown").decode()
    return Headroom(
        limit - used,
        "make other clients' writes fail" if policy == "noeviction" else "evict your keys",
        f"and the server uses {used / MIB:.1f} of {limit / MIB:.1f} MiB (policy {policy})",
        "raise maxmemory or use another server",
    )


def unreported(ask: Ask, info: Reply, declared_mib: int) -> Headroom:
    """Return the headroom of a server whose reply `info` to `INFO memory` does not show it."""
    risk = "evict your keys"
    if declared_mib:
        reason = f"and free_memory_mib is {declared_mib}"
        return Headroom(declared_mib * MIB, risk, reason, "raise it if the server has more")
    match optional(ask, b"CONFIG", b"GET", b"maxmemory"):
        case [b"maxmemory", b"0"]:
            return Headroom(math.inf, risk, "", "")
        case [b"maxmemory", _]:
            reason = "and the server has a memory limit but does not report its usage"
            return Headroom(0, risk, reason, f"enable INFO, or {_DECLARE}")
    if isinstance(info, Refusal) and info.kind == "NOPERM":
        reason = "and this user may not read the memory limit with INFO"
        return Headroom(0, risk, reason, f"add +info to the user's ACL, or {_DECLARE}")
    # Many servers that are not Redis have neither INFO nor eviction. They get single inputs only.
    reason = "and the server does not report its memory limit in INFO"
    return Headroom(math.inf, risk, reason, _DECLARE, is_known=False)


def optional(ask: Ask, *words: bytes) -> Reply:
    """Return the reply to a command that a server need not have, or None if it sends none.

    Proxies close the connection at a command that they do not forward.
    """
    try:
        return ask(*words)
    except (Closed, Hung, Malformed):
        return None
