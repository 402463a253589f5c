"""Runs boofuzz with its default settings on the request graph of the target kv.

`python -m fuzzfarm.reports.bench.wire_usual PORT SECONDS` prints the number of message sequences
sent per second. It is a separate program because it imports boofuzz.
"""

from __future__ import annotations

import os
import sys
import threading
import time
from collections.abc import Sequence

import boofuzz

from fuzzfarm.targets.kv.checks.wire.graph import build


def main(arguments: Sequence[str]) -> int:
    """Fuzz the server for the given time, print the rate and exit."""
    port, seconds = int(arguments[0]), float(arguments[1])
    with os.fdopen(os.dup(1), "w") as out:
        os.dup2(2, 1)  # send boofuzz's log to stderr
        connection = boofuzz.TCPSocketConnection("127.0.0.1", port)
        session = boofuzz.Session(target=boofuzz.Target(connection=connection))
        build(session)

        def report() -> None:
            while not session.num_cases_actually_fuzzed:
                time.sleep(0.01)
            time.sleep(seconds)
            print(session.exec_speed, file=out, flush=True)
            os._exit(0)  # boofuzz has no other way to stop

        threading.Thread(target=report, daemon=True).start()
        session.fuzz()
    return 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
