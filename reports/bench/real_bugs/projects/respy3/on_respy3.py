"""Connects the package to the target `resp`."""

from respy3 import Resp3Reader


class Parser:
    """The package's reader, which hands out its values one by one."""

    def __init__(self):
        self._reader = Resp3Reader()

    def feed(self, chunk):
        """Return the values that the chunk completes."""
        self._reader.feed(chunk)
        values = []
        while (value := self._reader.get_object()) is not self._reader.sentinel:
            values.append(value)
        return values
