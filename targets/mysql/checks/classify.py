"""The check `classify`: the check `packets` under another name, for classifiers only."""

from __future__ import annotations

from fuzzfarm.targets.mysql.checks import packets
from fuzzfarm.targets.mysql.interface import Parts
from fuzzfarm.targets.toolkit import remarks


def check(data: bytes, parts: Parts) -> None:
    """Raise Violation if the subject gives a statement the wrong class."""
    if parts.label is None:
        remarks.untested("the subject is no classifier: select the check packets")
    else:
        packets.check(data, parts)
