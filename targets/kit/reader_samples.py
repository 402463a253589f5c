"""Writes the call of a reader on its sample, from the name of the shape that it has had."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.readers import Sample
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.literals import literal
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
        results = {"found": f"data_in({self.call})"}
        assertion = " and ".join([*conditions, *self.progress])
        return scripts.asserting(self.setting, results, assertion, shown=[self.call])


def setting_of(spelling: Spelling, *statements: str) -> Setting:
    """Return the setting for calls whose results may be passed to `data_in`."""
    return Setting(
        [*spelling.imports, "import collections.abc", "import io"], statements, [DATA_IN]
    )


def call_of(shape: str, spelling: Spelling, sample: Sample) -> SampleCall | None:
    """Return the call for a shape, unless its name leaves the call open."""
    stream = sample.first + sample.second
    way, _, results = shape.partition(" -> ")
    if way == "read(stream)" and not spelling.is_method:
        setting = setting_of(spelling, f"stream = io.BytesIO({literal(stream)})")
        return SampleCall(setting, f"[{spelling.call('stream')} for _ in range(2)]", 2)
    if way.startswith("feed("):
        return _fed(way, spelling, stream, is_single=results == "value")
    if not way.startswith("parse("):
        return None
    given = {"parse(message)": sample.first, "parse(bytearray)": bytearray(stream)}
    arguments = [literal(given.get(way, stream))]
    if "offset" in way:
        arguments.append("0")
    reads_both = "values" in results
    used = len(stream if reads_both else sample.first)
    progress = {"count": used, "rest": stream[used:]}
    conditions = [f"{literal(progress[name])} in found" for name in progress if name in results]
    messages = 2 if reads_both else 1
    return SampleCall(setting_of(spelling), spelling.call(*arguments), messages, conditions)


def _fed(way: str, spelling: Spelling, stream: bytes, *, is_single: bool) -> SampleCall | None:
    owner, _, feed = spelling.qualname.rpartition(".")
    if not spelling.is_method:
        owner = spelling.qualname
        feed = "feed"
    creation = f"parser = {owner}()"
    feeding = f"parser.{feed}({literal(stream)})"
    getter = _WITH_GETTER.fullmatch(way)
    if getter is None:
        return SampleCall(setting_of(spelling, creation), spelling.awaited(feeding), 2)
    if spelling.is_awaited:  # either of the two methods may be the coroutine function
        return None
    call = f"list(parser.{getter[1]}())"
    if is_single:
        call = f"[parser.{getter[1]}() for _ in range(2)]"
    return SampleCall(setting_of(spelling, creation, feeding), call, 2)
