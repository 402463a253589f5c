"""Runs a function in several threads that start at the same moment."""

from __future__ import annotations

import threading
from collections.abc import Callable


def at_once(count: int, work: Callable[[int], None]) -> None:
    """Call `work(number)` concurrently for each number below `count`, and wait for all calls.

    Then re-raise the first exception that a call raised, if any.
    """
    errors: list[Exception] = []
    begin = threading.Barrier(count)

    def run(number: int) -> None:
        begin.wait()
        try:
            work(number)
        except Exception as error:  # re-raised below; left to the thread, it would only be printed
            errors.append(error)

    threads = [threading.Thread(target=run, args=(one,), daemon=True) for one in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]
