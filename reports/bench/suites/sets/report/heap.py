"""A priority queue in a heap with four children for each node, whose entries can be cancelled."""

ARITY = 4
Entry = tuple[int, int]


class Heap:
    def __init__(self) -> None:
        self.entries: list[Entry] = []
        self.pushed = 0

    def push(self, priority: int) -> Entry:
        self.pushed += 1
        self.entries.append((priority, self.pushed))
        self._sift_up(len(self.entries) - 1)
        return priority, self.pushed

    def pop(self) -> Entry:
        first = self.entries[0]
        self.cancel(first)
        return first

    def cancel(self, entry: Entry) -> None:
        if entry in self.entries:
            at, last = self.entries.index(entry), self.entries.pop()
            if last != entry:
                self.entries[at] = last
                self._sift_down(self._sift_up(at))

    def _sift_up(self, at: int) -> int:
        entries = self.entries
        while at and entries[at] < entries[parent := (at - 1) // ARITY]:
            entries[at], entries[parent] = entries[parent], entries[at]
            at = parent
        return at

    def _sift_down(self, at: int) -> None:
        entries = self.entries
        while children := entries[ARITY * at + 1 : ARITY * (at + 1) + 1]:
            child = entries.index(min(children))
            if entries[at] < entries[child]:
                break
            entries[at], entries[child] = entries[child], entries[at]
            at = child
