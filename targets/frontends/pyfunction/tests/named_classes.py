"""Classes for the tests of the check `methods`."""


class Cart:
    """Restoring fails after a saved item was discarded."""

    def __init__(self):
        self._items, self._saved = {}, None

    def add(self, name: str, count: int = 1):
        if count <= 0:
            raise ValueError("count must be positive")
        self._items[name] = self._items.get(name, 0) + count

    def save(self):
        self._saved = list(self._items)

    def discard(self, name: str):
        self._items.pop(name, None)

    def restore(self):
        if self._saved is None:
            raise RuntimeError("nothing is saved")
        self._items = {name: self._items[name] for name in self._saved}


class Reader:
    """It has no hints, and a rejected call leaves it without a buffer."""

    def __init__(self):
        self._buffer = b""

    def feed(self, data):
        self._buffer += data

    def finish(self):
        rest, self._buffer = self._buffer, None
        if rest:
            raise EOFError("incomplete")
        self._buffer = b""

    @property
    def pending(self):
        return len(self._buffer)


class Stack:
    """It is correct, and reports missing items as a list does."""

    def __init__(self, limit: int):
        if limit < 0:
            raise ValueError("negative limit")
        self._items = []

    def push(self, item):
        self._items.append(item + 0)

    def pop(self):
        return self._items.pop()

    def __getitem__(self, index: int):
        return self._items[index]

    def wait(self):
        raise AssertionError("it would block")

    def merge(self, other):
        self._items += other.only_a_stack_has_this
