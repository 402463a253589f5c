"""The supervisor process of a node: an ordinary run that a session steers."""

from __future__ import annotations

from fuzzfarm.harness.runs import request_process
from fuzzfarm.harness.support import signals

TYPE_CHECKING = False  # importing `typing` would delay the first worker
if TYPE_CHECKING:
    from fuzzfarm.harness.planning.request import RunRequest


def main() -> int:
    """Execute the session's request, and return the exit code of its run."""
    return request_process.main(_execute)


def _execute(request: RunRequest, output: request_process.EventFile) -> int:
    from fuzzfarm.harness.distributed.node import isolation
    from fuzzfarm.harness.distributed.node.planning import steered_plan
    from fuzzfarm.harness.distributed.node.steering import NodeSteering
    from fuzzfarm.harness.events.events import Noticed
    from fuzzfarm.harness.runs.execution import execute

    signals.release()
    with steered_plan(request) as (plan, refused):
        notices = [Noticed(line) for line in isolation.warnings()] if request.sandbox else []
        return execute(plan, [lambda: output], notices, NodeSteering(plan, refused, output.write))
