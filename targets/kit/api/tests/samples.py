"""Kits and code under test for the tests of the public API, as the files of a project."""

import pathlib
import re

from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.harness.tests.programs import toolchain_variables

GUIDE = pathlib.Path(__file__).resolve().parents[4] / "docs/guides/write-a-kit.md"
BLOCK = re.compile(r'^```(\w+)(?: title="(.+?)")?\n(.*?)^```', re.MULTILINE | re.DOTALL)
OF_GUIDE = {name: text for _, name, text in BLOCK.findall(GUIDE.read_text()) if name}
OF_GUIDE["fuzz_targets/limiter/__init__.py"] = (
    pathlib.Path(__file__).with_name("limiter_kit.py").read_text()
)

MERGE = '''\
"""Merges intervals. The generator's values are lists, and the code may change them."""

from fuzzfarm import Equals, FunctionKit, Rule

COVERS = Rule("covers", "The result covers the same numbers.", "the docstring")


def merge(intervals: list):
    """Return sorted intervals that do not overlap."""


def intervals(draw):
    starts = [draw.integer(0, 20) for _ in range(draw.integer(0, 5))]
    return [(start, start + draw.integer(1, 6)) for start in starts]


def check(merge, intervals):
    call = merge(intervals)
    merged = []
    for start, end in sorted(intervals):
        if merged and start <= merged[-1][1]:
            merged[-1][1] = max(merged[-1][1], end)
        else:
            merged.append([start, end])
    call.owes(COVERS, Equals(merged))


TARGET = FunctionKit(merge, inputs=intervals, check=check, rules=[COVERS])
'''
SLUG = '''\
"""Makes slugs. The second call takes the result of the first."""

from fuzzfarm import Equals, FunctionKit, Grammar, Holds, Rule

STABLE = Rule("stable", "A slug is its own slug.", "the docstring")
PLAIN = Rule("plain", "A slug has no space.", "the docstring")


def slug(title: str):
    """Return the slug."""


def title(draw):
    return " ".join(draw.choice(["a", "B", "-", ""]) for _ in range(draw.integer(1, 4)))


def check(slug, title):
    first = slug(title)
    first.owes(PLAIN, Holds("' ' not in result", may_reject=True))
    slug(first).owes(STABLE, Equals(first), "a slug changes again")


TARGET = FunctionKit(slug, inputs=Grammar(title), check=check, rules=[STABLE, PLAIN])
'''
CENTS = '''\
"""Rounds amounts. Their literals need an import."""

import decimal

from fuzzfarm import Equals, FunctionKit, Rule

HALF_UP = Rule("half-up", "Half a cent is rounded up.", "the docstring")


def cents(amount):
    """Return the amount with two decimal places."""


def check(cents, amount):
    expected = amount.quantize(decimal.Decimal("0.01"), decimal.ROUND_HALF_UP)
    cents(amount).owes(HALF_UP, Equals(expected))


def amount(draw):
    return decimal.Decimal(draw.integer(0, 255)) / 1000


TARGET = FunctionKit(cents, inputs=amount, check=check, rules=[HALF_UP])
'''
STACK = '''\
"""A stack. It has no clock, and one of its methods has a name that could close an object."""

from fuzzfarm import Equals, ObjectKit, Rule

ORDER = Rule("order", "The last item comes out first.", "the docstring")


class Stack:
    def push(self, item: bytes): ...
    def pop(self): ...
    def stop(self): ...


def check(calls):
    items = []
    for call in calls[1:]:
        if call.operation == "push":
            items.append(call.arguments[0])
        elif call.operation == "stop":
            items.clear()
        else:
            call.owes(ORDER, Equals(items.pop() if items else None, may_reject=not items))


ITEMS = {"item": lambda draw: draw.binary(1, 3)}
TARGET = ObjectKit(Stack, inputs=ITEMS, check=check, rules=[ORDER])
'''
CODE = '''\
import asyncio
import datetime
import re
import threading
import time


def merge(intervals):
    intervals.sort()
    merged = []
    while intervals:
        start, end = intervals.pop(0)
        if merged and start <= merged[-1][1]:
            merged[-1] = (merged[-1][0], end)
        else:
            merged.append((start, end))
    return merged


def cents(amount):
    return round(amount, 2)


def slug(title):
    return title.lower().replace(" ", "-").replace("--", "-")


async def header(line):
    name, value = line.split(b":")[:2]
    return name.lower(), value.strip(b" \\t")


def spins(line):
    while b"~" in line:
        pass
    name, _, value = line.partition(b":")
    if re.search(rb"[\\r\\0]", value):
        return None
    return name.lower(), value.strip(b" \\t")


class Stack:
    def __init__(self):
        self.items = []

    def add(self, item):
        if item not in self.items[-1:]:
            self.items.append(item)

    def pop(self):
        return self.items.pop() if self.items else None

    def stop(self):
        self.items = []


class Log:
    """A correct sliding window."""

    def __init__(self, limit, window_ms):
        self.limit = limit
        self.window = window_ms / 1000
        self.used = {}

    def now(self):
        return time.time()

    def allow(self, key, units):
        now = self.now()
        earlier = self.used.get(key, ())
        times = self.used[key] = [then for then in earlier if now - then < self.window]
        if len(times) + units > self.limit:
            return False
        times += [now] * units
        return True


class Fixed(Log):
    """A correct fixed window, in which denied requests count too."""

    def allow(self, key, units):
        slot = key, self.now() // self.window
        self.used[slot] = self.used.get(slot, 0) + units
        return self.used[slot] <= self.limit


class Dates(Log):
    def now(self):
        return datetime.datetime.now(datetime.UTC).timestamp() // 60


class Awaited(Log):
    def now(self):
        return asyncio.get_running_loop().time() * 1000

    async def allow(self, key, units):
        return super().allow(key, units)


class Injected(Log):
    def __init__(self, limit, window_ms, clock=time.monotonic):
        super().__init__(limit, window_ms * 5)
        self.now = clock


class Frozen(Log):
    def now(self):
        return 0


class Refilled(Log):
    """A correct fixed window that reads no clock, because a thread begins each window."""

    def __init__(self, limit, window_ms):
        super().__init__(limit, window_ms)
        self.stopped = threading.Event()
        threading.Thread(target=self.refill, daemon=True).start()

    def refill(self):
        while not self.stopped.wait(self.window):
            self.used = {}

    def now(self):
        return 0

    def close(self):
        self.stopped.set()


class Raising(Log):
    def allow(self, key, units):
        if ":" in key:
            return self.used[key]
        return super().allow(key, units)


class Generous(Log):
    def allow(self, key, units):
        return super().allow(key, 1)


class Inverted(Log):
    def allow(self, key, units):
        return not super().allow(key, units)


def keeps_nul(line):
    name, _, value = line.partition(b":")
    return name.lower(), value.strip(b" \\t")


def text_header(line: str):
    name, _, value = line.partition(":")
    return name, value


def dict_header(line):
    return dict([line.split(b":", 1)]) if b":" in line else None
'''


def project(folder):
    """Return a farm whose project has the guide's files, the further kits and their code."""
    files = {**OF_GUIDE, "code_of_kits.py": CODE, ".gitignore": "__pycache__\n/target\n"}
    for name, text in {"merge": MERGE, "slug": SLUG, "stack": STACK, "cents": CENTS}.items():
        files[f"fuzz_targets/{name}/__init__.py"] = text
    root = folder / "project"
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    git(root, "init", "--initial-branch", "main")
    return Farm(folder / "home", root, variables=toolchain_variables())
