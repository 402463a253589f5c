"""A package whose regressions show only through callbacks, subclasses, copies or warnings."""

BEFORE = """\
import abc, copy, functools, warnings
from collections.abc import Callable

def keep(items: list[int], test: Callable[[int], bool]) -> list[int]:
    return [item for item in items if test(item)]

def _run(job, number):
    return job(number)

def relay(task):
    return _run(task, 5)

def guarded(action):
    try:
        return action()
    except KeyError:
        return None

def logged(f):
    @functools.wraps(f)
    def logging(*args, **kwargs):
        return f(*args, **kwargs)
    return logging

def memoize(size=8):
    def decorate(f):
        cache = {}
        def cached(*args, **kwargs):
            key = repr((args, kwargs))
            if key not in cache:
                cache[key] = f(*args, **kwargs)
            return cache[key]
        return cached
    return decorate

def traced(f):
    def inner(*args, **kwargs):
        return f(*args, **kwargs)
    return inner

class Signal:
    def __init__(self):
        self._receivers = []
    def connect(self, receiver):
        self._receivers.append(receiver)
    def send(self, value: int):
        for receiver in self._receivers:
            receiver(value)

class Shape(abc.ABC):
    @abc.abstractmethod
    def area(self) -> int: ...
    def cost(self):
        return 2 * self.area()

class Greeter:
    def word(self):
        return "hi"
    def greet(self):
        return self.word() + "!"
    def ask(self):
        return "hi" + "?"

class Token:
    @classmethod
    def make(cls):
        return cls()

class Bag:
    def __init__(self, label: str):
        self.label, self._items = label, []
    def add(self, item: int):
        self._items.append(item)
    def size(self):
        return len(self._items)
    def __deepcopy__(self, memo):
        other = Bag(self.label)
        other._items = list(self._items)
        return other

class Missing(Exception):
    def __init__(self, name: str, line: int):
        super().__init__(name, line)
    def __str__(self):
        return "missing"

def halve(number: int):
    return number // 2

def old():
    warnings.warn("use new", DeprecationWarning)

def label(count: int):
    return f"{count} items"

def width(text: str):
    return len(text)

def sign(number: int):
    return [number > 0]
"""
REGRESSIONS = {
    "in items if test": "in items if item and test",
    "_run(task, 5)": "_run(task, 6)",
    "except KeyError": "except Exception",
    "    @functools.wraps(f)\n": "",
    "repr((args, kwargs))": "repr(args)",
    "receiver(value)": "receiver(abs(value))",
    "2 * self.area()": "2 * abs(self.area())",
    'self.word() + "!"': '"hi!"',
    "return cls()": "return Token()",
    "list(self._items)": "self._items",
    "__init__(name, line)": "__init__(name)",
    "return number // 2": "if number < 0: warnings.warn('no')\n    return number // 2",
    'f"{count} items"': 'f"{abs(count)} things"',
    "len(text)": "len(text) + 1",
    "number > 0": "number >= 0",
}
HARMLESS = {
    "inner": "wrapper",
    '"hi" + "?"': 'self.word() + "?"',
    "use new": "please use new",
}
TESTS = """\
import kit

def test_signal():
    signal, seen = kit.Signal(), []
    signal.connect(seen.append)
    signal.send(3)
    assert seen == [3]
"""
ADDED_TESTS = """
def test_label():
    kit.width("ab")
    assert kit.label(2) == "2 things"

def test_sign():
    assert len(kit.sign(0)) == 1
"""
FILES = {"pyproject.toml": "", "kit/__init__.py": BEFORE, "tests/test_kit.py": TESTS}
