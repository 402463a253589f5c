"""The child of Go's coordinator that plans the turns of the grammar; see `hooks/turns.go`.

Each line on stdin has the totals so far. The reply is a line with the number of Go's own mutations
that are due, or with 0 and the inputs in hexadecimal.
"""

from __future__ import annotations

import json
import os
import pathlib
import signal
import sys
from typing import Final

from fuzzfarm.harness.engines.go.launching import TURNS
from fuzzfarm.harness.engines.grammar_turns import GrammarTurns, Totals
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.targets.frontends.gofuzz import values
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit import remarks

TURN_S: Final = 0.1
"""The time for which Go mutates one input, which is the shortest turn that it can take."""


def _argument(corpus_file: bytes) -> bytes:
    content = values.read(corpus_file)[0].content
    return content if isinstance(content, bytes) else b""


def main(arguments: list[str]) -> int:
    """Answer the coordinator until it ends, given `SPEC-FILE FORMAT CACHE-FOLDER`."""
    spec_file, format_name, cache = arguments
    for number in (signal.SIGINT, signal.SIGTERM):  # the coordinator decides when the job ends
        signal.signal(number, signal.SIG_IGN)
    spec = read(pathlib.Path(spec_file))
    turns = GrammarTurns(spec, format_name, {}, [pathlib.Path(cache)], _argument)
    coordinator = os.getppid()
    for line in sys.stdin:
        executions, edges, inputs, cpu_ms = map(int, line.split())
        cpu_s = cpu_ms / 1000 + host.descendants_cpu_s(coordinator)
        batch = turns.next(Totals(executions, edges, inputs, cpu_s), TURN_S)
        sys.stderr.write(f"{TURNS}{json.dumps([turns.accounts, remarks.describe()])}\n")
        reply = " ".join((str(batch.own_executions), *map(bytes.hex, batch.inputs)))
        print(reply, flush=True)
    return 0
