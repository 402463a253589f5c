"""A hash set that grows incrementally: each change moves a few buckets to the larger table."""

MOVED_BUCKETS = 4


class HashSet:
    def __init__(self) -> None:
        self.buckets: list[list[int]] = [[] for _ in range(16)]
        self.old: dict[int, list[int]] = {}
        self.size = 0

    def __contains__(self, key: int) -> bool:
        return key in self._bucket(key) or key in self._old_bucket(key)

    def add(self, key: int) -> None:
        self._migrate()
        if key not in self:
            self._bucket(key).append(key)
            self.size += 1
            if self.size > 2 * len(self.buckets):
                self.old = dict(enumerate(self.buckets))
                self.buckets = [[] for _ in range(2 * len(self.old))]

    def discard(self, key: int) -> None:
        self._migrate()
        for bucket in [self._bucket(key), self._old_bucket(key)]:
            if key in bucket:
                bucket.remove(key)
                self.size -= 1

    def _bucket(self, key: int) -> list[int]:
        return self.buckets[key % len(self.buckets)]

    def _old_bucket(self, key: int) -> list[int]:
        return self.old.get(key % (len(self.buckets) // 2), [])

    def _migrate(self) -> None:
        for _ in range(min(MOVED_BUCKETS, len(self.old))):
            for key in self.old.popitem()[1]:
                self._bucket(key).append(key)
