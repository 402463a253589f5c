"""A model of a key-value store, which computes the correct reply to each command.

It follows the Redis documentation and is independent of the reference server, so each tests the
other.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kv.checks.machine.collections import COLLECTIONS
from fuzzfarm.targets.kv.checks.machine.keys import Keys, WrongTypeError
from fuzzfarm.targets.kv.checks.machine.strings import STRINGS
from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, Reply

COMMANDS: Final = {**STRINGS, **COLLECTIONS}


def answer(keys: Keys, words: Sequence[bytes]) -> Reply:
    """Apply a command to `keys` and return the correct reply."""
    keys.forget_ended()
    try:
        return COMMANDS[words[0]](keys, *words[1:])
    except WrongTypeError:
        return Refusal(b"WRONGTYPE")
