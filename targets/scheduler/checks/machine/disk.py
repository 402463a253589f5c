"""An in-memory disk that simulates what survives a process crash or a power loss."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Iterator

from fuzzfarm.targets.scheduler.reference.errors import Busy


class Died(BaseException):
    """A simulated process crash.

    It is a BaseException so that the code under test cannot handle it.
    """


@dataclasses.dataclass(frozen=True, slots=True)
class Death:
    """The plan for a simulated crash: the disk call that it interrupts, and the data that survive.

    The process crashes during disk call number `step`, after `part`/256 of that call's data has
    been written. With `power`, the whole machine goes down. Each unsynced file then keeps
    `part`/256 of its content, padded with zeros if `zeros` is set. Only the first `renames` renames
    since the last directory sync survive.
    """

    step: int
    power: bool = False
    part: int = 0
    zeros: bool = False
    renames: int = 0


@dataclasses.dataclass(slots=True)
class _File:
    data: bytes = b""
    synced: bytes = b""


class MemoryDisk:
    """A `Disk` whose calls (steps) can be counted, interrupted and made to fail."""

    def __init__(self) -> None:
        self._names: dict[str, _File] = {}
        self._renames: list[dict[str, _File]] = []
        """The directory as it was before each unsynced rename, oldest first."""
        self._held = False
        self._steps = 0
        self.death: Death | None = None
        self.meanwhile: tuple[int, Callable[[], None]] | None = None
        """A step number and a function to call just before that step."""
        self.full_at: int | None = None
        """The first step at which writes, syncs and renames fail because the disk is full."""

    def begin(self) -> None:
        """Restart the step count and cancel all planned failures and interruptions."""
        self._steps = 0
        self.death = self.meanwhile = self.full_at = None

    def read(self, name: str) -> bytes | None:
        """Return the content of the file, or None if it does not exist."""
        self._step()
        file = self._names.get(name)
        return None if file is None else file.data

    def write(self, name: str, data: bytes) -> None:
        """Replace the file's content. A crash or a full disk may leave the write incomplete."""
        file = self._names.setdefault(name, _File())
        file.data = data[: len(data) * (self.death.part if self.death else 0) // 256]
        self._step()
        self._room(name)
        file.data = data

    def sync(self, name: str) -> None:
        """Make the content of the file durable."""
        self._step()
        self._room(name)
        file = self._found(name)
        file.synced = file.data

    def rename(self, name: str, to: str) -> None:
        """Rename a file atomically, replacing any file that has the new name."""
        self._step()
        self._room(to)
        self._renames.append(dict(self._names))
        self._names[to] = self._found(name)
        del self._names[name]

    def sync_names(self) -> None:
        """Make all earlier renames durable."""
        self._step()
        self._renames.clear()

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Hold the lock. Raise Busy at once if it is taken, because its holder is suspended."""
        self._step()
        if self._held:
            raise Busy("the store is held")
        self._held = True
        try:
            yield
        finally:
            self._held = False

    def file(self, name: str) -> bytes | None:
        """Return the content of a file without counting a step."""
        file = self._names.get(name)
        return None if file is None else file.data

    def damage(self, name: str, data: bytes | None) -> None:
        """Overwrite a file to simulate corruption, or delete it if `data` is None."""
        if data is None:
            self._names.pop(name, None)
        else:
            self._names[name] = _File(data, data)
        self._renames.clear()

    def lose(self, death: Death) -> None:
        """Simulate a power loss, after which only synced data are certain to remain."""
        if death.renames < len(self._renames):
            self._names = dict(self._renames[death.renames])
        self._renames.clear()
        for file in self._names.values():
            if file.data != file.synced:
                kept = file.data[: len(file.data) * death.part // 256]
                rest = b"\0" * (len(file.data) - len(kept)) if death.zeros else b""
                file.data = file.synced = kept + rest

    def _found(self, name: str) -> _File:
        if name not in self._names:
            raise FileNotFoundError(2, "No such file", name)
        return self._names[name]

    def _room(self, name: str) -> None:
        """Raise ENOSPC if the disk is full. Real disks may also do so on a sync or a rename."""
        if self.full_at is not None and self._steps > self.full_at:
            raise OSError(28, "No space left on device", name)

    def _step(self) -> None:
        at = self._steps
        self._steps += 1
        if self.meanwhile is not None and self.meanwhile[0] == at:
            happens = self.meanwhile[1]
            self.meanwhile = None
            happens()
        if self.death is not None and self.death.step == at:
            if self.death.power:
                self.lose(self.death)
            self.death = None
            raise Died
