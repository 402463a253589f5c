"""The catalogue of plain functions that a program may pass in place of a user's own.

A corpus may come from anywhere, so a stored program has only the name of an entry. The same source
is both run and printed. Stored programs depend on it, so an entry must never change its meaning.
"""

from __future__ import annotations

from typing import Final

CONSTANT: Final = "constant"
"""The entry that returns the value which is stored after its name. It is written as a lambda."""
EXTENDED_INIT: Final = "extended_init"
"""The entry for the constructor of a subclass that has an attribute of its own."""
DOCSTRING: Final = "Return the arguments."

SOURCES: Final = {
    "identity": "def identity(value):\n    return value",
    "first_argument": "def first_argument(*args, **kwargs):\n    return args[0] if args else None",
    "last_argument": "def last_argument(*args, **kwargs):\n    return args[-1] if args else None",
    "echo": "def echo(*args, **kwargs):\n    return args, kwargs",
    "as_text": "def as_text(*args, **kwargs):\n    return f'<{args[-1]}>' if args else '<>'",
    "is_truthy": "def is_truthy(*args):\n    return all(args)",
    "is_odd": (
        "def is_odd(value):\n    return (value if isinstance(value, int) else len(value)) % 2 == 1"
    ),
    "negated": "def negated(value):\n    return -value",
    "plus": "def plus(left, right):\n    return left + right",
    "documented": f'def documented(a, b=2):\n    """{DOCSTRING}"""\n    return a, b',
    "with_options": (
        "def with_options(a: int, /, *rest, flag: bool = False, **options) -> tuple:\n"
        "    return a, rest, flag, options"
    ),
    "yielding": "def yielding(*args, **kwargs):\n    yield args",
    "async_echo": "async def async_echo(*args, **kwargs):\n    return args, kwargs",
    "failing": "def failing(*args, **kwargs):\n    raise ValueError('from the callback')",
    "failing_lookup": (
        "def failing_lookup(*args, **kwargs):\n    raise KeyError('from the callback')"
    ),
    "listener": (
        "def listener(*args, **kwargs):\n"
        "    listener.calls.append((args, kwargs))\n"
        "listener.calls = []"
    ),
    "counting": (
        "def counting(*args, **kwargs):\n"
        "    counting.calls += 1\n"
        "    return counting.calls\n"
        "counting.calls = 0"
    ),
    "failing_twice": (
        "def failing_twice(*args, **kwargs):\n"
        "    failing_twice.calls += 1\n"
        "    if failing_twice.calls <= 2:\n"
        "        raise ValueError('from the callback')\n"
        "    return args\n"
        "failing_twice.calls = 0"
    ),
    EXTENDED_INIT: (
        "def extended_init(self, *args, **kwargs):\n"
        "    super(type(self), self).__init__(*args, **kwargs)\n"
        "    self.extra = [1]"
    ),
}
"""The definition of each other entry."""
WITH_CALLS: Final = ("listener", "counting", "failing_twice")
"""The entries whose attribute `calls` shows how they were called."""


def constant_source(expression: str) -> str:
    """Return the source of the entry `CONSTANT`."""
    return f"lambda *args, **kwargs: {expression}"
