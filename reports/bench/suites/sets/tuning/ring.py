"""A queue in a ring buffer, which grows when it is full and shrinks when it is nearly empty."""

MIN_SLOTS = 16


class Ring:
    def __init__(self) -> None:
        self.slots = [0] * MIN_SLOTS
        self.head = self.size = 0

    def __getitem__(self, index: int) -> int:
        return self.slots[(self.head + index) % len(self.slots)]

    def push(self, item: int) -> None:
        if self.size == len(self.slots):
            self.slots = self._unrolled() + [0] * self.size
            self.head = 0
        self.slots[(self.head + self.size) % len(self.slots)] = item
        self.size += 1

    def pop(self) -> int:
        item = self.slots[self.head]
        self.head = (self.head + 1) % len(self.slots)
        self.size -= 1
        half = len(self.slots) // 2
        if half >= MIN_SLOTS and self.size <= half // 4:
            self.slots, self.head = self._unrolled()[:half], 0
        return item

    def _unrolled(self) -> list[int]:
        return self.slots[self.head :] + self.slots[: self.head]
