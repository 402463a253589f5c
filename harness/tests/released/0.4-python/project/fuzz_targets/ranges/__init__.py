"""The number of integers that some half-open ranges cover."""

from fuzzfarm import Equals, FunctionKit, Rule

ONCE = Rule("once", "A number in several ranges counts once.", "the meaning of a union")


def covered(ranges: list):
    """Return how many integers lie in at least one [start, end) pair."""


def ranges(draw):
    starts = [draw.integer(0, 9) for _ in range(draw.integer(0, 4))]
    return [[start, start + draw.integer(0, 6)] for start in starts]


def check(covered, ranges):
    numbers = {number for start, end in ranges for number in range(start, end)}
    covered(ranges).owes(ONCE, Equals(len(numbers)))


TARGET = FunctionKit(covered, inputs=ranges, check=check, rules=[ONCE])
