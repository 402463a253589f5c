"""Runs a command, and collects the `Evidence` messages that its workers send."""

import dataclasses
import json
import sys

LISTENING = """
import json, sys
from fuzzfarm.harness.workers.protocol import messages

log, decode = open(sys.argv[1], "w", buffering=1), messages.from_line

def from_line(line):
    message = decode(line)
    if isinstance(message, messages.Evidence):
        print(json.dumps(message), file=log)
    return message

messages.from_line = from_line
del sys.argv[1:5]
exec(sys.argv.pop(1))
"""


def with_evidence(farm, kind, *arguments):
    """Return the result of `fuzz`, and for each item True or the reason why it was not tested."""
    log = farm.project.parent / "evidence.jsonl"
    listening = dataclasses.replace(farm, prefix=(sys.executable, "-P", "-c", LISTENING, str(log)))
    done, items = listening.fuzz(*arguments), {}
    for what, names, is_tested, detail in map(json.loads, log.read_text().splitlines()):
        for name in names if what == kind else ():
            items[name] = is_tested or items.get(name) is True or detail
    return done, items
