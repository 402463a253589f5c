"""A quota of characters."""

from fuzzfarm import Equals, ObjectKit, Rule

FITS = Rule("fits", "A name is taken exactly if it fits.", "the meaning of a quota")


class Quota:
    def __init__(self, size: int):
        """Make a quota of `size` characters."""

    def take(self, name: str):
        """Return true and use up the name's characters if they fit, or else false."""


def names(draw):
    return "n" * draw.integer(1, 6)


def check(calls):
    creation, *takes = calls
    (left,) = creation.arguments
    for call in takes:
        size = len(call.arguments[0])
        call.owes(FITS, Equals(size <= left))
        if size <= left:
            left -= size


TARGET = ObjectKit(Quota, inputs={"size": [3, 8], "name": names}, check=check, rules=[FITS])
