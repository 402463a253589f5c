"""Work of several threads that begin together."""

from __future__ import annotations

import threading
from collections.abc import Callable


def at_once(count: int, work: Callable[[int], None]) -> None:
    """Have `work` done for each number below `count`, all at the same time; what the first one
    raises is raised here, once all have ended."""
    trouble: list[Exception] = []
    begin = threading.Barrier(count)

    def run(number: int) -> None:
        begin.wait()
        try:
            work(number)
        except Exception as error:  # raised below: a thread's own would only be printed
            trouble.append(error)

    threads = [threading.Thread(target=run, args=(one,), daemon=True) for one in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if trouble:
        raise trouble[0]
