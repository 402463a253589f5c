"""A rate limiter, which allows each key a number of units in each window of time."""

from fuzzfarm import Equals, ObjectKit, Rule

SOURCE = "the meaning of a rate limit"
ALLOWS = Rule("allows", "A key that has asked for little in two windows is allowed.", SOURCE)
BURST = Rule("burst", "A key gets no more than the limit at one instant.", SOURCE)
RATE = Rule("rate", "A key gets no more than twice the limit in one window.", SOURCE)
SLIDING = Rule(
    "sliding", "A key gets no more than the limit in any window.", SOURCE, needs=("sliding",)
)
FREE_DENIALS = Rule(
    "free-denials", "A denied request uses up nothing.", SOURCE, needs=("free-denials",)
)
SLACK_MS = 2  # a clock that counts in floats may round either way at the edge of a window


class Limiter:
    def __init__(self, limit: int, window_ms: int):
        """Make a limiter that allows each key `limit` units in `window_ms` milliseconds."""

    def allow(self, key: str, units: int):
        """Return true and use up the units if the key has that many left, or else false."""


def units_in(calls, since_ms):
    return sum(call.arguments[1] for call in calls if call.time_ms >= since_ms)


def check(calls):
    creation, *requests = calls
    limit, window_ms = creation.arguments
    earlier = {}
    for call in requests:
        key, units = call.arguments
        asked = earlier.setdefault(key, [])
        allowed = [other for other in asked if other.result]
        room = limit - units
        # An estimate of a sliding window still weighs the whole window before this one.
        long_ago = call.time_ms - 2 * window_ms - SLACK_MS
        in_window = units_in(allowed, call.time_ms - window_ms + SLACK_MS)

        if units_in(asked, long_ago) <= room:
            call.owes(ALLOWS, Equals(True))
        elif units_in(allowed, long_ago) <= room:
            call.owes(FREE_DENIALS, Equals(True))
        elif units_in(allowed, call.time_ms) > room:
            call.owes(BURST, Equals(False, may_reject=True))
        elif in_window > limit + room:
            call.owes(RATE, Equals(False))
        elif in_window > room:
            call.owes(SLIDING, Equals(False))
        asked.append(call)


TARGET = ObjectKit(
    Limiter,
    inputs={
        "limit": [1, 2, 5, 10],
        "window_ms": [1000, 2000],
        "key": ["a", "b", "a:1"],
        "units": [1, 1, 2, 5],
    },
    waits_ms=[1, 100, 500, 900, 1000, 1900, 4100, 3_600_000],
    check=check,
    rules=[ALLOWS, BURST, RATE, SLIDING, FREE_DENIALS],
)
