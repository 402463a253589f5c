"""Writes calls to the user's loader, and the conditions under which it has accepted a module."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.owed import Owed, Source
from fuzzfarm.targets.toolkit.scripts import Setting, block
from fuzzfarm.targets.wasm.explaining import layout, result_paths
from fuzzfarm.targets.wasm.subjects.code import OwnLoader

_VALUES_IN: Final = """\
def values_in(result):
    found, waiting, seen = [], [result], {}
    for value in waiting:
        if isinstance(value, (bytes, bytearray, memoryview, str, int, float, enum.Enum)):
            found.append(bytes(value) if isinstance(value, (bytearray, memoryview)) else value)
        elif id(value) not in seen and not callable(value):
            seen[id(value)] = value
            items = value.items() if isinstance(value, dict) else value
            items = list(items) if hasattr(items, "__iter__") else []
            names = [*getattr(value, "__dict__", ()), *getattr(value, "__slots__", ())]
            waiting += [type(value).__name__, len(items), *items]
            waiting += [getattr(value, name, None) for name in names]
    return found"""


class LoaderCalls:
    """The writer of calls to one loader."""

    def __init__(self, loader: OwnLoader, made: Sequence[Call]) -> None:
        self.loader = loader
        self._writer = CallWriter(loader.code, made)
        self.function = self._writer.spelling.function

    def setting(self, **modules: bytes) -> Setting:
        """Return the code that gives names to modules."""
        assignments = [layout.assignment(name, data) for name, data in modules.items()]
        setting = self._writer.spelling.setting(statements=assignments)
        loading = (f"result = {self.call('module')}", f"return {self.acceptance()}")
        is_accepted = block(
            "def is_accepted(module):", writing.unless_rejected(setting, *loading), "return False"
        )
        return setting.extended(definitions=[_VALUES_IN, is_accepted])

    def explanation(
        self,
        setting: Setting,
        calls: writing.Calls,
        owed: Owed,
        needs: tuple[str, ...],
        shown: Sequence[str] = (),
    ) -> Explanation:
        """Return the explanation for calls that have not given what they owe."""
        script = writing.script(setting, calls, owed, shown)
        return Explanation(function=self.function, expected=owed.words, needs=needs, script=script)

    def lazy_call(self, name: str) -> str:
        """Return the call for the module with this name."""
        argument = name if self.loader.wrap is bytes else f"io.BytesIO({name})"
        return self._writer.of_code(Source(argument))

    def call(self, name: str) -> str:
        """Return the call, which also reads an iterator to its end."""
        call = self.lazy_call(name)
        return f"list({call})" if self.loader.returns_iterator else call

    def acceptance(self) -> str:
        """Return the condition under which `result` accepts a module."""
        if self.loader.refusal is None:
            return "result is not False"
        flag = self._flag()
        if self.loader.refusal.is_true:
            return f"not {flag}"
        if self._is_object(flag):  # a module without sections may have the length 0
            return f"{flag} not in (None, False)"
        return f"bool({flag})"

    def rejection(self, accepted: object) -> str:
        """Return the condition under which `result` rejects the module that gave `accepted`."""
        if self.loader.refusal is None:
            return "not result" if accepted else "result is False"
        flag = self._flag()
        if self.loader.refusal.is_true:
            return flag
        if self._is_object(flag):
            return f"{flag} in (None, False)"
        return f"not {flag}"

    def _flag(self) -> str:
        """Return the expression for the part of `result` whose truth marks a rejection."""
        assert self.loader.refusal is not None, "the callers have checked that"
        sample = self.loader.first_result
        position = self.loader.refusal.position - 1  # the first flag is the result itself
        if isinstance(sample, Mapping):  # its keys count as parts too
            position //= 2
        fields = [field for field, _ in result_paths.fields(sample)]
        if 0 <= position < len(fields):
            return f"result{fields[position]}"
        return "result"

    def _is_object(self, flag: str) -> bool:
        sample = self.loader.first_result
        value = dict(result_paths.fields(sample)).get(flag.removeprefix("result"), sample)
        return type(value).__module__ != "builtins"
