"""A cache whose entries expire. Its heap of deadlines is cleaned lazily."""

import heapq

MAX_STALE = 16


class Cache:
    def __init__(self) -> None:
        self.now = 0
        self.deadlines: dict[int, int] = {}
        self.heap: list[tuple[int, int]] = []

    def put(self, key: int, lifetime: int) -> None:
        self.deadlines[key] = self.now + lifetime
        heapq.heappush(self.heap, (self.now + lifetime, key))
        self._compact()

    def delete(self, key: int) -> None:
        if key in self.deadlines:
            del self.deadlines[key]
            self._compact()

    def advance(self, ticks: int) -> None:
        self.now += ticks
        while self.heap and self.heap[0][0] <= self.now:
            deadline, key = heapq.heappop(self.heap)
            if self.deadlines.get(key) == deadline:
                del self.deadlines[key]

    def _compact(self) -> None:
        if len(self.heap) - len(self.deadlines) > MAX_STALE:
            self.heap = [(deadline, key) for key, deadline in self.deadlines.items()]
            heapq.heapify(self.heap)
