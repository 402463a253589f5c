"""The features and traits are frozen, because a word that is added for one bug finds only that bug.

Widen a target's inputs or its claims instead; see `subjects/comparison.py`.
"""

import dataclasses
import importlib
import zlib

import pytest

WORDS = {
    "resp": (50, 0xDEEB8B6C),
    "sql": (102, 0x28D13C0B),
    "path": (62, 0x547BA495),
    "mysql": (166, 0x788EC9EE),
    "wasm": (117, 0xE42381CF),
    "kv": (38, 0xC367F5E7),
    "gossip": (21, 0x8F282FEF),
    "scheduler": (28, 0xFC90B58D),
}
"""The number of each target's words, and their checksum."""


@pytest.mark.parametrize("target", WORDS)
def test_no_word_is_added_or_removed(target):
    interface = importlib.import_module(f"fuzzfarm.targets.{target}.interface")
    traits = (*interface.Trait, *getattr(interface, "OPERATION_TRAITS", ()))
    words = [f"trait {trait}" for trait in traits]
    for field in dataclasses.fields(interface.Features):
        words += (f"{field.name} {word}" for word in ("", *field.metadata.get("choices", ())))
    assert (len(words), zlib.crc32("\n".join(sorted(words)).encode())) == WORDS[target]
