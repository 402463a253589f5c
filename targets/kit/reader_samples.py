"""Writes the call of a reader on its sample, from the name of the shape that it has had."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.kit.readers import Sample
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Holds, Source
from fuzzfarm.targets.toolkit.scripts import Script, Setting

DATA_IN: Final = """\
def data_in(value):
    if isinstance(value, (bytes, bytearray, memoryview, str, int)):
        return [value]
    if not isinstance(value, collections.abc.Iterable):
        slots = [getattr(value, name) for name in getattr(value, "__slots__", ())]
        value = [*getattr(value, "__dict__", {}).values(), *slots]
    parts = value.values() if isinstance(value, dict) else value
    return [item for part in parts for item in data_in(part)]"""
"""A helper for tests that cannot know the classes of a right answer."""
_WITH_GETTER: Final = re.compile(r"feed\(bytes\); (\w+)\(\)")


class SampleCall(NamedTuple):
    """The code that reads a sample."""

    setting: Setting
    call: str
    messages: int
    """The number of the sample's messages that the call must give."""
    progress: Sequence[str] = ()
    """The condition on the count or the rest, if the call returns one."""

    def script(self, conditions: Sequence[str]) -> Script:
        """Return the script for conditions on `found`, the list of the scalars in the result."""
        owed = Holds(" and ".join([*conditions, *self.progress]))
        return writing.script(self.setting, {"found": f"data_in({self.call})"}, owed, [self.call])


class SampleWriter(CallWriter):
    """The writer of calls that the code may no longer answer, so that it makes none of them."""

    def setting(self, *statements: str) -> Setting:
        """Return the setting for calls whose results may be passed to `data_in`."""
        return self.spelling.setting(["import collections.abc"], statements, [DATA_IN])

    def call(self, *arguments: object) -> str:
        """Return a call of the code itself."""
        code = self._code
        if not code.is_method:
            return self.expression(Call.of(code.function, arguments, None))
        _, _, name = code.name.qualname.rpartition(".")
        return self._of_method(self._creation(), name, *arguments)

    def reading(self, shape: str, sample: Sample) -> SampleCall | None:
        """Return the call for a shape, unless its name leaves the call open."""
        stream = sample.first + sample.second
        way, _, results = shape.partition(" -> ")
        if way == "read(stream)" and not self._code.is_method:
            setting = self.setting(f"stream = io.BytesIO({literal(stream)})")
            return SampleCall(setting, f"[{self.call(Source('stream'))} for _ in range(2)]", 2)
        if way.startswith("feed("):
            return self._fed(way, stream, is_single=results == "value")
        if not way.startswith("parse("):
            return None
        given = {"parse(message)": sample.first, "parse(bytearray)": bytearray(stream)}
        arguments: list[object] = [given.get(way, stream)]
        if "offset" in way:
            arguments.append(0)
        reads_both = "values" in results
        used = len(stream if reads_both else sample.first)
        progress = {"count": used, "rest": stream[used:]}
        conditions = [f"{literal(progress[name])} in found" for name in progress if name in results]
        return SampleCall(self.setting(), self.call(*arguments), 2 if reads_both else 1, conditions)

    def _fed(self, way: str, stream: bytes, *, is_single: bool) -> SampleCall:
        feed = "feed"
        if self._code.is_method:
            _, _, feed = self._code.name.qualname.rpartition(".")
        creation = f"parser = {self._creation()}"
        feeding = self._of_method("parser", feed, stream)
        getter = _WITH_GETTER.fullmatch(way)
        if getter is None:
            return SampleCall(self.setting(creation), feeding, 2)
        get = self._of_method("parser", getter[1])
        call = f"[{get} for _ in range(2)]" if is_single else f"list({get})"
        return SampleCall(self.setting(creation, feeding), call, 2)

    def _creation(self) -> str:
        return self.expression(Call.of(self._code.owner or self._code.function, (), None))

    def _of_method(self, receiver: str, name: str, *arguments: object) -> str:
        method = getattr(self._code.owner or self._code.function, name, None)
        return self.expression(Call(name, arguments, {}, function=method), receiver)
