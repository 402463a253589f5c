import time


class Store:
    def __init__(self):
        self.entries = {}

    def _live(self, key):
        value, deadline = self.entries.get(key, (None, None))
        return None if deadline is not None and deadline <= time.monotonic() else value

    def get(self, key: str):
        return self._live(key)

    def set(self, key: str, value: bytes, ttl=None):
        self.entries[key] = (value, None if ttl is None else time.monotonic() + ttl)

    def delete(self, key: str):
        was_live = self._live(key) is not None
        self.entries.pop(key, None)
        return was_live

    def expire(self, key: str, seconds):
        if key not in self.entries:
            return False
        self.entries[key] = (self.entries[key][0], time.monotonic() + seconds)
        return True
