"""The places at which a program passes values, and what tests and hints show about each."""

from __future__ import annotations

import abc
import collections
import collections.abc
import dataclasses
import inspect
import io
import math
import os
import re
import types
import typing
from collections.abc import Iterable, Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.contents import Form
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    CALLBACK,
    DICT,
    MAKE,
    REF,
    SEQUENCES,
    SUBCLASS,
    Program,
    Value,
    tag_of,
    within,
)
from fuzzfarm.targets.support import signatures

EMPTY: Final = inspect.Parameter.empty
ITEM = "item"
KEY = "key"
VALUE = "value"
ITERATOR: Final = "builtins:iter"
MOST_VALUES: Final = 48
LARGE: Final = 10_000
"""The number from which on a size may exhaust the time or the memory."""
USUAL: Final = 3
"""The number of recorded values from which on a key or a position has a meaning of its own."""
ODD: Final = re.compile(r"[\x00-\x08\x0b\x0e-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff\ufffe\uffff]")
"""The characters that ordinary text does not contain."""
_WORD: Final = re.compile(r"[\w.+-]{0,24}|\W{1,3}")
_OPTION: Final = re.compile(
    r"(?i)(\w+_)?(mode|format_?|fmt|encoding|errors|align\w*|style|sep\w*|delim\w*|locale|lang\w*|"
    r"kind|type_?|method|unit|charset|codec|algorithm|dialect|pattern|regex\w*|template|attr\w*)s?"
)
_PATH: Final = re.compile(
    r"(?i)(\w+_)?(file_?name|file_?path|fname|fpath|path_?name)|(in|out)?file"
)


class File:
    """The type of a value that is the path of a scratch file."""


@dataclasses.dataclass(slots=True, eq=False)
class ValueSite:
    """A parameter, or a position inside the containers that a parameter takes."""

    name: str
    hint: Any = EMPTY
    default: Any = EMPTY
    is_main: bool = False
    """Whether it is the first parameter, which usually takes the data."""
    parent: ValueSite | None = None
    words: list[Value] = dataclasses.field(default_factory=list)
    """The values that the documentation names."""
    kinds: collections.Counter[type] = dataclasses.field(default_factory=collections.Counter)
    """The types of the recorded values."""
    values: list[Value] = dataclasses.field(default_factory=list)
    """Some of the recorded values, without those that need earlier steps."""
    probed: list[type] = dataclasses.field(default_factory=list)
    """The types of the generated values with which a call has returned."""
    keys: collections.Counter[Any] = dataclasses.field(default_factory=collections.Counter)
    """The number of recorded dictionaries with each key."""
    lowest: float = math.inf
    highest: float = -math.inf
    """The limits of the recorded numbers."""
    shortest: float = math.inf
    longest: int = 0
    """The limits of the lengths of the recorded texts and containers."""
    has_odd: bool = False
    """Whether a recorded value had an unusual character, or was a number that is not finite."""
    has_prose: bool = False
    """Whether a recorded text was more than one word."""
    takes_file: bool = False
    is_called: bool = False
    """Whether it has no hint, but its name, its default or the code suggests a function."""
    is_size: bool = False
    """Whether a large number here has exhausted the time or the memory."""
    members: list[Any] = dataclasses.field(default_factory=list)
    """The alternatives of the hint."""
    _children: dict[object, ValueSite] = dataclasses.field(default_factory=dict)

    def __post_init__(self) -> None:
        if self.hint is not EMPTY:
            self.members = hints.members(self.hint)
        is_path = any(form in hints.forms(self.hint) for form in (Form.PATH, Form.FILE_NAME))
        self.takes_file = is_path or bool(self.parent is None and _PATH.fullmatch(self.name))

    @property
    def root(self) -> ValueSite:
        """The parameter that the site belongs to."""
        return self.parent.root if self.parent else self

    @property
    def has_type_hint(self) -> bool:
        """Whether the hint says more than `Any` or None."""
        return any(member not in (Any, types.NoneType) for member in self.members)

    @property
    def is_open(self) -> bool:
        """Whether values of any type seem welcome, as in a JSON document."""
        if Any in self.members:
            return len(self.kinds) != 1 or self.kinds.total() < 2 * USUAL
        if not self.kinds and not self.members:
            return self.parent is not None and self.parent.is_open and self.name != KEY
        families = {_family(kind) for kind in self.kinds} & _DATA
        return len(families) >= (4 if self.parent is None else 3)

    @property
    def is_unknown(self) -> bool:
        """Whether nothing shows which types belong here."""
        has_default = self.default is not EMPTY and self.default is not None
        return not (
            self.members or has_default or self.is_called or set(self.kinds) - {types.NoneType}
        )

    @property
    def is_option(self) -> bool:
        """Whether texts here select one of a few behaviours, instead of being data."""
        if self.is_main or self.parent is not None:
            root = self.root
            is_repeated = self.kinds[str] >= 8 * len(self.values) > 0 and not self.has_prose
            return root is not self and (root.is_option or (is_repeated and self.name != KEY))
        if _OPTION.fullmatch(self.name) or self.words:
            return True
        return isinstance(self.default, str | bytes) and bool(self.default) and not self.has_prose

    def limited(self, value: Value) -> Value:
        """Return a value, or a smaller one if it is a number that would be slow here."""
        if not (self.is_size and is_large_number(value)):
            return value
        return value % 1000 if type(value) is int else 999.5

    def knows(self, value: Value) -> bool:
        """Return whether the tests, the documentation or the signature contain a value."""
        listed = (*self.values, *self.words, self.default, *hints.choices(self.hint))
        return _is_among(value, listed)

    def takes(self, kind: type, value: Value) -> bool:
        """Return whether the tests, the hint or the default show that a type belongs here."""
        if tag_of(value) in (CALLBACK, SUBCLASS) and not self.has_type_hint:
            return True
        shown = [*self.kinds]
        if self.default is not EMPTY:
            shown.append(type(self.default))
        for base in shown:
            if issubclass(kind, base) and base is not object and (kind, base) != (bool, int):
                return True
        if (kind is int and float in shown) or (kind is File and (self.takes_file or str in shown)):
            return True
        is_allowed = any(_allows(member, kind, value) for member in self.members)
        return is_allowed and _is_within(self.hint, value)

    def child(self, role: object) -> ValueSite:
        """Return the site of the items, keys or values, or that of a pair of a role and a key."""
        if role not in self._children:
            name = str(role[0] if isinstance(role, tuple) else role)
            try:
                self._children[role] = ValueSite(name, self._inner_hint(role), parent=self)
            except Exception:  # the arguments of a hint can be any objects
                self._children[role] = ValueSite(name, parent=self)
        return self._children[role]

    def _inner_hint(self, role: object) -> Any:
        inner = [part for member in self.members for part in _inner(member, role)]
        return typing.Union[tuple(inner)] if inner else EMPTY  # noqa: UP007 - it takes a tuple

    def inner(self, container: Value, index: int) -> ValueSite:
        """Return the site of the element at an index of a container's value."""
        role, *special = _roles(container, index)
        general = self.child(role)
        for site in map(self.child, special):
            if site.kinds.total() >= USUAL or site.members != general.members:
                return site
        return general

    def inner_sites(self, container: Value) -> Iterator[tuple[int, ValueSite]]:
        """Yield the index and every site of each element of a container's value."""
        if not is_container(container):
            return
        for index in range(1, len(container)):
            for role in _roles(container, index):
                yield index, self.child(role)

    def record(self, kind: type, value: Value) -> None:
        """Learn from a value that a test has passed."""
        self.kinds[kind] += 1
        self.takes_file |= kind is File
        if tag_of(value) == DICT:
            self.keys.update(key for key in value[1::2] if type(key) is str)
        if type(value) in (int, float):
            self.has_odd |= type(value) is float and not math.isfinite(value)
            self.lowest, self.highest = min(self.lowest, value), max(self.highest, value)
        if (size := length(value)) is not None:
            self.shortest, self.longest = min(self.shortest, size), max(self.longest, size)
        if type(value) is str:
            self.has_odd |= bool(ODD.search(value))
            self.has_prose |= not _WORD.fullmatch(value)
        is_wanted = len(self.values) < MOST_VALUES or self.kinds[kind] == 1
        if is_wanted and not _is_among(value, self.values) and not has_references(value):
            self.values.append(value)


_DATA: Final = frozenset((str, float, list, dict, types.NoneType))


def _family(kind: type) -> type:
    if kind in (int, bool):
        return float
    return list if kind is tuple else kind


def _is_among(value: Value, others: Iterable[Any]) -> bool:
    """Return whether a value is among others, where 1, 1.0 and True all differ."""
    return any(type(other) is type(value) and other == value for other in others)


def has_references(value: Value) -> bool:
    """Return whether a value needs the results of earlier steps."""
    return any(tag_of(part) == REF for _, part in within(value))


def is_container(value: Value) -> bool:
    """Return whether a value is a list, a tuple, a set or a dictionary."""
    return type(value) is list and (value[0] == DICT or value[0] in SEQUENCES)


def is_wrapper(value: Value) -> bool:
    """Return whether a value is an object that is made from a container, its last element."""
    return tag_of(value) == MAKE and is_container(value[-1])


def length(value: Value) -> int | None:
    """Return the length of a text, of bytes or of a container, and None for any other value."""
    if type(value) is str:
        return len(value)
    if tag_of(value) == BYTES:
        return len(value[1])
    if tag_of(value) == DICT:
        return (len(value) - 1) // 2
    if is_container(value):
        return len(value) - 1
    return None


def _roles(container: Value, index: int) -> tuple[object, ...]:
    if container[0] != DICT:
        is_record = container[0] == "tuple" and len(container) < 8
        return (ITEM, (ITEM, index - 1)) if is_record else (ITEM,)
    if index % 2:
        return (KEY,)
    key = container[index - 1]
    return (VALUE, (VALUE, key)) if type(key) is str and key.isidentifier() else (VALUE,)


def fields_of(hint: Any) -> dict[str, Any]:
    """Return the hints of the keys of a `TypedDict`."""
    try:
        return typing.get_type_hints(hint)
    except Exception:  # an annotation can be any expression
        return dict.fromkeys(signatures.annotations_of(hint), Any)


def _inner(hint: Any, role: object) -> list[Any]:
    """Return the hints that a container's hint gives to the elements with a role."""
    base = typing.get_origin(hint) or hint
    given = typing.get_args(hint)
    name, key = role if isinstance(role, tuple) else (role, None)
    if hasattr(hint, "__required_keys__"):
        if name == KEY:
            return [str]
        return [inner for field, inner in fields_of(hint).items() if field == key]
    if hint is Any and name != KEY:
        return [Any]
    if hint is Any or not isinstance(base, type) or issubclass(base, str | bytes):
        return []
    if issubclass(base, collections.abc.Mapping):
        if name == ITEM:
            return []
        of_keys, of_values = given if len(given) == 2 else (str, Any)
        return [of_values if name == VALUE else of_keys]
    if name != ITEM or not issubclass(base, collections.abc.Iterable):
        return []
    if base is tuple and given and given[-1] is not ...:
        return [*given] if key is None else [*given[key : key + 1]]
    return [given[0] if given else Any]


def has_own_test(kind: object) -> bool:
    """Return whether a class decides itself what its instances are, as a protocol does."""
    return any("__instancecheck__" in vars(meta) for meta in type(kind).__mro__[:-2])


def _allows(hint: Any, kind: type, value: Value) -> bool:
    base = typing.get_origin(hint) or hint
    given = typing.get_args(hint)
    if base is typing.Literal:
        return any(type(choice) is kind and choice == value for choice in given)
    if hasattr(hint, "__required_keys__"):
        return tag_of(value) == DICT and all(key in value[1::2] for key in hint.__required_keys__)
    if base is tuple and given and given[-1] is not ... and length(value) not in (None, len(given)):
        return False
    if getattr(base, "_is_protocol", False):  # `issubclass` rejects most protocols
        is_callback = tag_of(value) == CALLBACK and "__call__" in vars(base)
        if is_callback or base in kind.__mro__:
            return True
    if issubclass(kind, io.IOBase):
        return (Form.TEXT_FILE if kind is io.StringIO else Form.BINARY_FILE) in hints.forms(hint)
    if (kind, base) in ((int, float), (int, complex), (float, complex), (File, str)):
        return True
    if kind in (str, bytes) and given and base is not os.PathLike:
        return False  # `Sequence[str]` rarely means a string
    try:
        if has_own_test(base) and not tag_of(value):
            return isinstance(value, base)
        if has_own_test(base) and not isinstance(base, abc.ABCMeta):
            return False  # a marker class stands for other types
        return hint is not Any and issubclass(kind, base) and (kind, base) != (bool, int)
    except Exception:  # a hint can be any object
        return False


def _is_within(hint: Any, value: Value) -> bool:
    """Return whether a value meets the limits that `annotated_types` or pydantic add to a hint."""
    limits = [*getattr(hint, "__metadata__", ())]
    for limit in limits:
        limits += getattr(limit, "metadata", ()) or ()
        for name, holds in _LIMITS.items():
            bound = getattr(limit, name, None)
            measure = length(value) if name.endswith("length") else value
            if {type(bound), type(measure)} <= {int, float} and not holds(measure, bound):
                return False
    return True


_LIMITS: Final[dict[str, Any]] = {
    "ge": lambda a, b: a >= b,
    "gt": lambda a, b: a > b,
    "le": lambda a, b: a <= b,
    "lt": lambda a, b: a < b,
    "min_length": lambda a, b: a >= b,
    "max_length": lambda a, b: a <= b,
}
_MODELS: Final[dict[Any, type]] = {
    collections.abc.Mapping: dict,
    collections.abc.Set: set,
    collections.abc.Sequence: list,
}


def model_of(kind: type) -> type | None:
    """Return the standard container whose protocol a class implements, or None."""
    if issubclass(kind, str | bytes):
        return None
    return next((model for base, model in _MODELS.items() if issubclass(kind, base)), None)


def is_large(program: Program) -> bool:
    """Return whether a program has a number that explains a long run."""
    return any(is_large_number(value) for _, value in program.values())


def is_large_number(value: Value) -> bool:
    """Return whether a value is a number that explains a long run."""
    return type(value) in (int, float) and not abs(value) < LARGE
