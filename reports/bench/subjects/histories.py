"""Makes and runs histories: ordinary calls of a store, a scheduler or a cluster, in virtual time.

A history has one Python expression on each line, such as `it.set('a', 'x', 5)` or `wait(7)`. It
shares the simulated clock and network with the targets, but none of their generators or rules.
"""

from __future__ import annotations

import datetime
import functools
import pkgutil
import random
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.reports.bench.subjects.catalog import Driver, Package
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.toolkit.world import surroundings
from fuzzfarm.targets.toolkit.world.hosts import World

HISTORIES: Final = 400
CALL_S: Final = 0.001
"""The duration of a call. As with a real clock, no call then meets a deadline exactly."""
SETTLING_S: Final = 60.0
"""The time before a cluster is observed, so that a mere change of its random choices is ignored."""
NODES: Final = 3
_PLACEHOLDERS: Final[dict[str, Sequence[str]]] = {
    "KEY": ("'a'", "'a'", "'a'", "'b'", "'b'", "'c'", "'user:1'", "'user:2'", "'A b'"),
    "VALUE": ("'x'", "'y'", "''", "'z' * 5000", "0", "7"),
    "NUMBER": ("1", "5", "-2"),
    "SECONDS": ("5", "1", "2", "30", "90", "400"),
    "LATER": ("0", "40", "7000", "1400000", "4060000", "9100000", "20000020"),
    "MINUTE": ("0", "*", "59", "*/15", "5,35", "10-40/10"),
    "HOUR": ("*", "0", "23", "*/6", "9-17"),
    "MONTHDAY": ("*", "*", "1", "28", "10-20", "15,31"),
    "MONTH": ("*", "*", "1", "12", "2-4", "*/3"),
    "WEEKDAY": ("*", "*", "0", "6", "1-5", "MON"),
}
"""The texts that can replace each of these words in a package's `calls`."""
_PLACEHOLDER: Final = re.compile(rf"\b({'|'.join(_PLACEHOLDERS)})\b")


def seeded(package: Package) -> list[bytes]:
    """Return random histories of a package's calls. Short ones come first, for short witnesses."""
    if package.driver is Driver.CLUSTER:  # a history takes seconds, so there is only one
        return ["\n".join(package.calls).encode()]
    rng = random.Random(1)
    return [
        _filled(rng.choices(package.calls, k=3 + number // 5), rng.choice)
        for number in range(HISTORIES)
    ]


def simple(package: Package) -> bytes:
    """Return the history of a first test: the first three calls, with the first arguments."""
    if package.driver is Driver.CLUSTER:
        return b""  # the nodes only have to find each other
    return _filled(package.calls[:3], lambda texts: texts[0])


def _filled(calls: Sequence[str], choose: Callable[[Sequence[str]], str]) -> bytes:
    return _PLACEHOLDER.sub(lambda word: choose(_PLACEHOLDERS[word[0]]), "\n".join(calls)).encode()


def load(package: Package) -> Callable[[bytes], Iterator[object]]:
    """Import the code, and return a function that yields the results of a history."""
    surroundings.install()
    code = pkgutil.resolve_name(package.code)
    if package.driver is Driver.CLUSTER:
        return functools.partial(_views, code)
    return functools.partial(_results, package, code)


def _results(package: Package, code: Any, history: bytes) -> Iterator[object]:
    """Yield the result or the rejection of each call, and the jobs that have run during it."""
    runs: list[tuple[str, int]] = []
    with Timeline(is_asynchronous=package.driver is Driver.ASYNC_CALLS) as timeline:
        arguments = []
        if package.features.get("persistent"):
            arguments.append(str(timeline.new_folder()))
        waits: list[float] = []
        names: dict[str, Any] = {
            "wait": waits.append,  # the event loop cannot advance from within a call
            "reopen": lambda: names.update(it=code(*arguments)),
            "job": lambda name: lambda: runs.append((name, round(timeline.elapsed_s))),
            "after": lambda seconds: datetime.datetime.fromtimestamp(
                int(timeline.time()) + seconds
            ),
        }
        names["it"] = code  # the name of the subject in the `calls` of a set
        if isinstance(code, type):
            names["it"] = timeline.run(code, *arguments)
        for call in history.decode().splitlines():
            try:
                yield timeline.run(eval, call, names)
            except Exception as error:
                if not package.is_rejection(error):
                    raise
                yield type(error).__name__
            timeline.wait(waits.pop() if waits else CALL_S)
            yield sorted(runs)
            runs.clear()


def _views(code: Any, history: bytes) -> Iterator[object]:
    """Yield the members that each running node lists, at first and after each event."""
    with World() as world, surroundings.simulated(world.host("clock")):
        hosts = [world.host(f"n{number}") for number in range(NODES)]
        nodes: dict[int, Any] = {}

        def others(number: int) -> list[str]:
            return [host.address for host in hosts if host is not hosts[number]]

        def restart(number: int) -> None:
            hosts[number].kill()
            nodes[number] = hosts[number].start(code, others(number))

        def settled() -> list[list[str]]:
            world.run(SETTLING_S)
            return [sorted(nodes[number].members()) for number in nodes if hosts[number].is_running]

        names = {
            "restart": restart,
            "kill": lambda number: hosts[number].kill(),
            "isolate": lambda number: world.network.part([hosts[number].address], others(number)),
            "heal": world.network.heal,
        }
        for number in range(NODES):
            restart(number)
        yield settled()
        for event in history.decode().splitlines():
            eval(event, names)
            yield settled()
