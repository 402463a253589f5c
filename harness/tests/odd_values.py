"""Results that are hard to write or to compare. Tests also copy this file into projects."""

import collections
import collections.abc
import decimal
import enum
import fractions
import itertools

HOOKS = ("repr", "str", "eq", "hash", "len", "iter", "bool", "getattr", "getattribute", "format")
BASES = {
    object: (),
    list: ([1],),
    tuple: ((1,),),
    dict: ({1: 2},),
    set: ({1},),
    str: ("a",),
    bytes: (b"a",),
    int: (7,),
    float: (0.5,),
    ValueError: ("a",),
}


def fail(*_arguments):
    raise RuntimeError("do not look at me")


def raising(base, hook):
    kind = type("Odd", (base,), {f"__{hook}__": fail, "__module__": __name__})
    return kind(*BASES[base])


class Unreadable(collections.abc.Mapping):
    __getitem__ = __iter__ = __len__ = fail


class Endless(list):
    def __iter__(self):
        return itertools.count()


class Colour(enum.Enum):
    RED = 1
    __repr__ = fail


class Unset:
    __slots__ = ("never_set",)


class Plain:
    pass


def with_attributes(attributes):
    value = Plain()
    value.__dict__.update(attributes)
    return value


def cyclic(kind):
    value = kind()
    if kind is dict:
        value["self"] = value
    else:
        value.append(value)
    return value


def deep(wrap, depth=3000):
    value = ()
    for _ in range(depth):
        value = wrap(value)
    return value


def released():
    view = memoryview(b"a")
    view.release()
    return view


MAKERS = {
    "nested set": lambda: {frozenset({1}), frozenset()},
    "set as key": lambda: {frozenset({1}): 2, (frozenset(),): 3},
    "unorderable set": lambda: {1, "a", None, (1,), b"b"},
    "cyclic list": lambda: cyclic(list),
    "cyclic dict": lambda: cyclic(dict),
    "cyclic deque": lambda: cyclic(collections.deque),
    "deep list": lambda: deep(lambda inner: [inner]),
    "deep dict": lambda: deep(lambda inner: {0: inner}),
    "deep set": lambda: deep(lambda inner: frozenset({inner}), 300),
    "deep object": lambda: deep(lambda inner: with_attributes({"inner": inner})),
    "huge integer": lambda: 10**5000,
    "huge key": lambda: {10**5000: -(10**5000)},
    "huge fraction": lambda: fractions.Fraction(10**5000, 3),
    "huge range": lambda: range(10**30),
    "nan": lambda: float("nan"),
    "nan as key": lambda: {float("nan"): float("inf")},
    "signalling nan": lambda: decimal.Decimal("sNaN"),
    "complex": lambda: 1j,
    "ellipsis": lambda: {...},
    "surrogate": lambda: "\ud800\0",
    "generator": lambda: (number for number in range(3)),
    "endless iterator": itertools.count,
    "endless list": Endless,
    "unreadable mapping": Unreadable,
    "released view": released,
    "enum": lambda: Colour.RED,
    "unset slot": Unset,
    "odd attribute": lambda: with_attributes({"a b": 1, "class": 2, "\0": 3}),
    "number as attribute": lambda: with_attributes({1: 2}),
    "class": lambda: Plain,
    "local class": type("<local>", (), {}),
    "function": lambda: fail,
    "tuple like a tag": lambda: ("views", 1),
    **{
        f"{base.__name__} without {hook}": lambda base=base, hook=hook: raising(base, hook)
        for base in BASES
        for hook in HOOKS
    },
}
