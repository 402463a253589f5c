"""Entry point for the steps of `action.yml`: `python -m fuzzfarm.reports.action [earlier]`."""

from __future__ import annotations

import os
import sys

from fuzzfarm.harness import signals
from fuzzfarm.reports.action import github, say, step
from fuzzfarm.reports.action.asked import read
from fuzzfarm.reports.action.merge import ARTIFACT, merge
from fuzzfarm.reports.action.publish import publish
from fuzzfarm.targets.support import masking, output_streams
from fuzzfarm.targets.support.errors import FarmError


def main(arguments: list[str]) -> int:
    """Run one step of the action and return 0.

    The real exit code goes into the step's `code` output, so that later steps can save the results
    before the last step fails the job.
    """
    try:
        masking.begin()
        asked = read(os.environ)
        if arguments == ["repository"]:
            outputs = github.repository(os.environ)
        elif arguments == ["earlier"]:
            outputs = github.spare(os.environ, f"{ARTIFACT}{asked.name}")
        elif asked.mode == "publish":
            outputs = {"code": str(publish(asked, os.environ))}
        elif asked.mode == "merge":
            code, page = merge(asked, os.environ)
            outputs = {"code": str(code), "upload": "true"}
            say.write(os.environ, "GITHUB_STEP_SUMMARY", page)
        else:
            outcome = step.work(asked, os.environ)
            outputs = say.outputs(asked, outcome)
            say.write(os.environ, "GITHUB_STEP_SUMMARY", say.page(asked, outcome))
    except FarmError as error:
        say.error(str(error))
        outputs = {"code": str(error.exit_code)}
    say.write(os.environ, "GITHUB_OUTPUT", say.assignments(outputs))
    return 0


if __name__ == "__main__":
    output_streams.install()
    # A cancelled job must still save its results, so a signal only stops the running command.
    sys.exit(signals.run(lambda: main(sys.argv[1:]), held=True))
