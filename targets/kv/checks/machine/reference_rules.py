"""Extra state machine rules for the reference server: memory limits, tenant isolation and
expiry."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from hypothesis import strategies as st
from hypothesis.stateful import initialize, precondition, rule

from fuzzfarm.targets.kv.checks.machine.fast_connection import Direct
from fuzzfarm.targets.kv.checks.machine.keys import Keys
from fuzzfarm.targets.kv.checks.machine.steps import KEYS, Steps, StoreAccess
from fuzzfarm.targets.kv.reference.session import password_of
from fuzzfarm.targets.kv.reference.settings import ReferenceSettings
from fuzzfarm.targets.kv.reference.store import VISITS
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, Reply
from fuzzfarm.targets.toolkit.world.clock import Clock, VirtualClock

SECRET: Final = "a secret"
HOSTS: Final = (b"shop.example", b"shop.example.org", b"other.example", b"SHOP.example")
LIMIT_BYTES: Final = 1500
ROOM_BYTES: Final = 500
"""The memory that a command may need beyond its arguments. An OOM error with more free is a bug."""
MANY: Final = 3 * VISITS
_DEFAULTS: Final = ReferenceSettings()
_USED: Final = re.compile(rb"\nused_memory:(-?\d+)")
_KINDS: Final = st.sampled_from(
    (
        ReferenceSettings(),
        ReferenceSettings(compression="gzip", compress_from_bytes=32),
        ReferenceSettings(memory_bytes=LIMIT_BYTES),
        ReferenceSettings(memory_bytes=LIMIT_BYTES, compression="gzip", compress_from_bytes=32),
        ReferenceSettings(password=SECRET, tenants=True),
        ReferenceSettings(password=SECRET, tenants=True, compression="gzip"),
    )
)


class Guarded(Steps):
    """The state machine for the reference server, with generated settings and a virtual clock."""

    def made(self) -> tuple[StoreAccess, Clock]:
        """Return a server with default settings and its clock. `settle` replaces that server."""
        self.settings = ReferenceSettings()
        self.emptied = self.aged = False
        """Whether `empty` and `age` have run. Each runs once, as it deletes all keys or is slow."""
        self.clock = VirtualClock()
        self.server = Direct(self.settings, self.clock)
        return self.server, self.clock

    @initialize(settings=_KINDS)
    def settle(self, settings: ReferenceSettings) -> None:
        """Start a server with these settings, and log in as the first tenant if it has tenants."""
        self.settings = settings
        self.store = self.server = Direct(settings, self.clock)
        self.worlds = {host: Keys() for host in HOSTS}
        self.keys = self.worlds[HOSTS[0]]
        if settings.tenants:
            self.expect((b"GET", b"a"), Refusal(b"NOAUTH"))
            self.enter(HOSTS[0])

    @precondition(lambda self: self.settings.tenants)
    @rule(host=st.sampled_from(HOSTS))
    def enter(self, host: bytes) -> None:
        """Log in as a tenant, and check that the keys are those of that tenant."""
        self.server.ask(b"AUTH", host, password_of(SECRET, host))
        self.keys = self.worlds[host]
        for key in KEYS:
            self.holds((b"TYPE", key), behind=b"AUTH")

    @precondition(lambda self: self.settings.tenants)
    @rule(host=st.sampled_from(HOSTS), other=st.sampled_from(HOSTS))
    def lie(self, host: bytes, other: bytes) -> None:
        """Check that a wrong password, or the password of another tenant, is rejected."""
        password = password_of(SECRET, other) if other != host else b"wrong"
        self.expect((b"AUTH", host, password), Refusal(b"WRONGPASS"))

    @precondition(lambda self: not self.settings.tenants and not self.emptied)
    @rule()
    def empty(self) -> None:
        """Delete all keys, and check that no memory remains in use."""
        self.emptied = True
        self.holds((b"DEL", *KEYS))
        self.keys.now_ms = self.clock()
        used = self.used_bytes()
        if used:
            raise Violation(
                "machine: memory is still in use after all keys were deleted",
                f"{used} bytes",
                key="machine: memory is in use without keys",
            )

    @precondition(lambda self: not self.aged and self.settings == _DEFAULTS)
    @rule(lasting=st.sampled_from((0, VISITS - 1, VISITS, MANY)), ending=st.integers(1, VISITS))
    def age(self, lasting: int, ending: int) -> None:
        """Check that the server eventually removes expired keys that no command accesses."""
        self.aged = True
        for number in range(lasting + ending):
            seconds = b"100000" if number < lasting else b"1"
            self.server.ask(b"SETEX", b"aging-%d" % number, seconds, b"x")
        before = self.server.ask(b"DBSIZE")
        self.clock.wait(1000)
        self.server.pass_over(4 * (lasting + ending) // VISITS + 4)
        left = self.server.ask(b"DBSIZE")
        self.server.ask(b"DEL", *(b"aging-%d" % number for number in range(lasting + ending)))
        if isinstance(before, int) and isinstance(left, int) and before - left < ending:
            raise Violation(
                "machine: expired keys are never removed",
                f"{ending} of {before} keys have expired, but {left} remain",
                key="machine: what has ended is never removed",
            )

    def refuses(self, command: Sequence[bytes], reply: Reply) -> bool:
        """Return whether the reply is a justified OOM error.

        Raise Violation if the server exceeds its memory limit, or reports OOM although the command
        fits.
        """
        used, limit = self.used_bytes(), self.settings.memory_bytes
        if used > limit:
            raise Violation(
                f"machine: {command[0].decode()}: the server exceeds its memory limit",
                f"{used} of {limit} bytes are in use",
                key=f"machine: {command[0].decode()}: more memory than allowed",
            )
        if not (isinstance(reply, Refusal) and reply.kind == "OOM"):
            return False
        if used + sum(map(len, command)) + ROOM_BYTES < limit:
            raise Violation(
                f"machine: {command[0].decode()}: the server reports OOM although the command fits",
                f"{used} of {limit} bytes are in use",
                key=f"machine: {command[0].decode()}: there was room",
            )
        return True

    def used_bytes(self) -> int:
        """Return the memory use that the server reports for the current tenant."""
        answer = self.server.talk(0).session.execute((b"INFO",))
        found = _USED.search(answer) if isinstance(answer, bytes) else None
        return int(found[1]) if found else 0

    def expect(self, command: Sequence[bytes], refusal: Refusal) -> None:
        """Raise Violation unless the server rejects the command with the error code of
        `refusal`."""
        reply = self.server.ask(*command)
        if not isinstance(reply, Refusal) or reply.kind != refusal.kind:
            name = command[0].decode()
            raise Violation(f"machine: {name} is not refused with {refusal.kind}", actual=reply)
