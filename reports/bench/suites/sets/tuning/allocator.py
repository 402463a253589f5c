"""A first-fit allocator that joins adjacent holes and resizes blocks in place if it can."""


class Arena:
    def __init__(self, size: int) -> None:
        self.holes = {0: size}
        self.blocks: dict[int, int] = {}

    def allocate(self, size: int) -> int:
        for start in sorted(self.holes):
            if self.holes[start] >= size:
                return self._place(start, size, self.holes.pop(start))
        raise MemoryError

    def free(self, start: int) -> None:
        size = self.blocks.pop(start)
        before = self._hole_before(start)
        self.holes[start - before] = before + size + self.holes.pop(start + size, 0)

    def resize(self, start: int, size: int) -> int:
        old = self.blocks[start]
        before, after = self._hole_before(start), self.holes.get(start + old, 0)
        if size <= old + after:
            self.holes.pop(start + old, None)
            return self._place(start, size, old + after)
        if size == before + old + after:  # a perfect fit is better than the first fit
            del self.blocks[start], self.holes[start - before]
            self.holes.pop(start + old, 0)
            return self._place(start - before, size, size)
        self.free(start)
        return self.allocate(size)

    def _hole_before(self, end: int) -> int:
        for start, size in self.holes.items():
            if start + size == end:
                return size
        return 0

    def _place(self, start: int, size: int, available: int) -> int:
        self.blocks[start] = size
        if size < available:
            self.holes[start + size] = available - size
        return start
