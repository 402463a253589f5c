"""The values that an input gave to a test or a function, which outlive edits of that code."""

from __future__ import annotations

import dataclasses
import hashlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

KIT: Final = "kit"
"""The `Meaning.generator` of an input that has decisions of a kit's generators."""
LISTS: Final = "lists"
"""The `Meaning.generator` of a kit's input that spells out all its values."""


@dataclasses.dataclass(frozen=True, slots=True)
class Value:
    """An argument, or a value that a test drew."""

    name: str
    """The parameter, or the variable that received the draw."""
    source: str = ""
    """A Python expression for the value, or "" if it cannot be rebuilt."""
    modules: tuple[str, ...] = ()
    """The modules that `source` needs."""
    state: str = ""
    """A digest of the content, which does not depend on addresses or the order of sets."""
    recipe: str = ""
    """A digest of the strategy and its choices, for an object whose content a fix may change."""
    is_guess: bool = False
    """Whether `source` counts only if its result has the same `state`."""
    form: str = ""
    """The way in which a fuzzed function received the value, if its engine needs to know that."""
    parts: tuple[str, ...] = ()
    """The variables into which a test unpacks the value, or else each of its items."""

    def is_same(self, other: Value) -> bool:
        """Return whether two values are equal, or were made in the same way."""
        if self.parts != other.parts and sorted(self.parts) == sorted(other.parts):
            return False
        pairs = [(self.state, other.state), (self.recipe, other.recipe)]
        if not (self.is_guess or other.is_guess):
            pairs.append((self.source, other.source))
        return any(own and own == theirs for own, theirs in pairs)


@dataclasses.dataclass(frozen=True, slots=True)
class Step:
    """The call of a test function, or of one rule of a state machine."""

    rule: str = ""
    arguments: tuple[Value, ...] = ()
    draws: tuple[Value, ...] = ()
    results: tuple[str, ...] = ()
    """The variables for the values that the rule added to bundles."""
    code: str = ""
    """A digest of the function's body, with the helpers and constants that it uses."""
    draw_sites: int = 0
    """The number of places in that code that draw a value."""

    def is_repeated_by(self, other: Step, *, has_same_generator: bool = False) -> bool:
        """Return whether another step has called the same function with the same values."""
        if self.rule != other.rule or not _are_same(self.arguments, other.arguments):
            return False
        if has_same_generator and self.code and self.code == other.code:
            return True  # only the code under test can have changed what the function draws
        return self.draw_sites == other.draw_sites and _are_same(self.draws, other.draws)


def _are_same(first: Sequence[Value], second: Sequence[Value]) -> bool:
    if len(first) != len(second):
        return False
    ordered = (sorted(values, key=lambda value: value.name) for values in (first, second))
    return all(a.name == b.name and a.is_same(b) for a, b in zip(*ordered, strict=True))


@dataclasses.dataclass(frozen=True, slots=True)
class Owner:
    """The test of a test case, with the facts by which it is recognized under another ID."""

    test: str
    definition: str = ""
    """The part of the test's name that its file defines."""
    code: str = ""
    """The digest of that definition."""
    copies: tuple[str, ...] = ()
    """The IDs of all definitions in the project that had this digest."""
    parameters: str = ""
    """A digest of the values from `parametrize` and from parametrized fixtures."""
    contexts: tuple[str, ...] = ()
    """Digests of the code that makes those values. If one is unchanged, the ID is still right."""


@dataclasses.dataclass(frozen=True, slots=True)
class Meaning:
    """The calls of one test case."""

    steps: tuple[Step, ...] = ()
    choices: str = ""
    """A digest of the choices that had this meaning."""
    strategies: str = ""
    """A digest of the strategies, if one of them failed. There are no steps then."""
    owner: Owner | None = None
    calls: tuple[str, ...] = ()
    """The calls that a machine has made on its subject. If there are any, they are the meaning."""
    generator: str = ""
    """The maker of the values: `KIT`, `LISTS`, or Hypothesis with its version."""

    def is_repeated_by(self, other: Meaning, *, has_failed: bool) -> bool:
        """Return whether a replay has made these calls, up to its failure if it had one."""
        if self.strategies:
            return has_failed
        if self.calls:
            count = len(other.calls) if has_failed and other.calls else len(self.calls)
            return self.calls[:count] == other.calls[: len(self.calls)]
        if len(other.steps) < len(self.steps) and not (has_failed and other.steps):
            return False
        is_same = self.generator == other.generator
        pairs = zip(self.steps, other.steps, strict=False)
        return all(own.is_repeated_by(theirs, has_same_generator=is_same) for own, theirs in pairs)

    def values(self) -> Iterator[Value]:
        """Yield all arguments and draws."""
        for step in self.steps:
            yield from (*step.arguments, *step.draws)

    def with_sources(self, is_allowed: Callable[[Value], bool]) -> Meaning:
        """Return the meaning with only the allowed sources. All values can still be compared."""

        def screened(values: tuple[Value, ...]) -> tuple[Value, ...]:
            return tuple(
                value if is_allowed(value) else dataclasses.replace(value, source="", modules=())
                for value in values
            )

        steps = (
            dataclasses.replace(
                step, arguments=screened(step.arguments), draws=screened(step.draws)
            )
            for step in self.steps
        )
        return dataclasses.replace(self, steps=tuple(steps))


class CaseInput(bytes):
    """A stored input with its meaning, which every replayer then honours.

    It equals its plain bytes. An input that is derived from it has no meaning.
    """

    meaning: Meaning


def attached(data: bytes, meaning: Meaning | None) -> bytes:
    """Return an input that carries this meaning, or none."""
    if meaning is None:
        return bytes(data)
    result = CaseInput(data)
    result.meaning = meaning
    return result


def meaning_of(data: bytes) -> Meaning | None:
    """Return the meaning that an input carries."""
    return data.meaning if isinstance(data, CaseInput) else None


def successors(old: Sequence[str], new: Sequence[str]) -> dict[str, str]:
    """Return the current name of each parameter that still exists.

    A parameter was renamed if a new one has its position, or if no other one has come or gone.

    >>> successors(["text", "width", "fill"], ["width", "text", "pad", "strict"])
    {'text': 'text', 'width': 'width', 'fill': 'pad'}
    """
    found = {name: name for name in old if name in new}
    gone, added = (
        [name for name in old if name not in new],
        [name for name in new if name not in old],
    )
    if len(gone) == len(added) == 1:
        return found | {gone[0]: added[0]}
    pairs = zip(old, new, strict=False)
    return found | {before: after for before, after in pairs if before in gone and after in added}


def digest(content: str | bytes) -> str:
    """Return a short digest."""
    data = content.encode(errors="surrogatepass") if isinstance(content, str) else content
    return hashlib.sha256(data).hexdigest()[:16]


def from_record(record: Mapping[str, Any]) -> Meaning:
    """Convert the result of `dataclasses.asdict` back. Raise KeyError, TypeError or ValueError."""
    steps = tuple(map(step_from, record["steps"]))
    owner = _owner_from(record["owner"]) if record.get("owner") else None
    return Meaning(
        steps,
        str(record["choices"]),
        str(record["strategies"]),
        owner,
        calls=tuple(map(str, record.get("calls", ()))),
        generator=str(record.get("generator", "")),
    )


def _owner_from(record: Mapping[str, Any]) -> Owner:
    return Owner(
        test=str(record["test"]),
        definition=str(record["definition"]),
        code=str(record["code"]),
        copies=tuple(map(str, record["copies"])),
        parameters=str(record["parameters"]),
        contexts=tuple(map(str, record["contexts"])),
    )


def step_from(record: Mapping[str, Any]) -> Step:
    """Convert the record of a step back."""
    return Step(
        rule=str(record["rule"]),
        arguments=tuple(map(_value_from, record["arguments"])),
        draws=tuple(map(_value_from, record["draws"])),
        results=tuple(map(str, record["results"])),
        code=str(record["code"]),
        draw_sites=int(record["draw_sites"]),
    )


def _value_from(record: Mapping[str, Any]) -> Value:
    return Value(
        name=str(record["name"]),
        source=str(record["source"]),
        modules=tuple(map(str, record["modules"])),
        state=str(record["state"]),
        recipe=str(record["recipe"]),
        is_guess=bool(record["is_guess"]),
        form=str(record.get("form", "")),
        parts=tuple(map(str, record.get("parts", ()))),
    )
