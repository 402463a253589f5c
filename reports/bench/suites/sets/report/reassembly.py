"""The received ranges of a download, whose parts may overlap and arrive in any order."""


class Download:
    def __init__(self, done: int) -> None:
        self.ranges = [(0, done)]

    def receive(self, start: int, end: int) -> None:
        ranges = self.ranges
        for at, (low, high) in enumerate(ranges):
            if high == start:  # most parts continue an earlier one
                if at + 1 == len(ranges) or end < ranges[at + 1][0]:
                    ranges[at] = low, end
                    return
                break
        kept = []
        for low, high in ranges:
            if high < start or end < low:
                kept.append((low, high))
            else:
                start, end = min(start, low), max(end, high)
        self.ranges = sorted([*kept, (start, end)])

    def reconnect(self) -> int:
        del self.ranges[1:]
        return self.ranges[0][1]

    def has(self, offset: int) -> bool:
        return any(low <= offset < high for low, high in self.ranges)
