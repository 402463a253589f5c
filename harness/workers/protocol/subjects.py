"""Passes a subject that the supervisor has described to a child process.

The child runs in another folder and maybe in another environment, so it cannot describe it again.
"""

from __future__ import annotations

import dataclasses
import importlib
import json
from typing import Any

from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.toolkit.kinds import (
    Check,
    Described,
    Inputs,
    Subject,
    Target,
    for_subject,
    target_in,
)


def to_json(subject: Subject) -> str:
    """Return the value of `Spec.described`, which is empty for an ordinary subject."""
    if subject.described is None:
        return ""
    return json.dumps(dataclasses.asdict(dataclasses.replace(subject, pins={})))


def target_of(spec: Spec) -> Target:
    """Import the target of a specification."""
    target: Target = target_in(importlib.import_module(spec.package))
    return target


def check_and_subject(spec: Spec) -> tuple[Check, Subject]:
    """Import the target of a specification, and return the check and the subject."""
    target = target_of(spec)
    subject = _from_json(spec.described) if spec.described else target.subject(spec.subject)
    return for_subject(target.checks[spec.check], subject), subject


def _from_json(text: str) -> Subject:
    fields = _with_tuples(json.loads(text))
    described = _with_tuples(fields["described"])
    described["limits"] = _with_tuples(described["limits"])
    fields["described"] = Described(**described)
    fields["inputs"] = fields["inputs"] and Inputs(**fields["inputs"])
    return Subject(**fields)


def _with_tuples(record: dict[str, Any]) -> dict[str, Any]:
    return {name: tuple(it) if isinstance(it, list) else it for name, it in record.items()}
