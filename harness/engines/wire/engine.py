"""The `Engine` record of the wire engine."""

from __future__ import annotations

from fuzzfarm.harness.engines.interface import Engine, Forking, InputFormat
from fuzzfarm.harness.engines.python_program import (
    MINIMIZE,
    REPLAY,
    outside_python,
    python_program,
    subject_digest,
)
from fuzzfarm.harness.engines.reproducers import Failing, Line, Reproducer, noted, of_values
from fuzzfarm.targets.discovery.selection import Selected

WORKER = "fuzzfarm.harness.engines.wire.worker"


def _review(data: bytes, selected: Selected, is_seed: bool) -> str:
    from fuzzfarm.targets.toolkit.wire import seed_files

    # Only the guided search, whose check needs no graph, sends a raw file as one message.
    declared = selected.found.target.checks[selected.check_name]
    return seed_files.review(data, is_seed=is_seed and not getattr(declared, "graph", ""))


def _reproducer(failing: Failing) -> Reproducer | None:
    """Return the exchange that the replay has noted, or else the messages of the input."""
    from fuzzfarm.targets.toolkit.wire import dialogs

    try:
        messages = dialogs.read(failing.last_input)
    except ValueError:
        return None
    sent = tuple(
        Line(f"client {message.connection} sent", repr(message.data))
        for message in messages
        if message.direction == dialogs.SEND
    )
    return of_values(noted(failing.failure) or sent) if sent else None


ENGINE = Engine(
    name="wire",
    fuzz=python_program(WORKER),
    replay=REPLAY,
    minimize=MINIMIZE,
    digest=subject_digest,
    not_coverable=outside_python,
    inputs=InputFormat("messages", review=_review, allows_empty=False),
    reproducer=_reproducer,
    is_python=True,
    forking=Forking(WORKER, waits_for_server=True),
    not_exportable="",
)
