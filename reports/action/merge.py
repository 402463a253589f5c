"""Mode `merge`: combine the artifacts of a job matrix and compare them with the planned jobs."""

from __future__ import annotations

import pathlib
from collections.abc import Mapping

from fuzzfarm.harness.exit_status import SHRUNK
from fuzzfarm.harness.home import Home, open_home
from fuzzfarm.reports.action import artifacts, github, history, privacy
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.command import follow
from fuzzfarm.reports.journals import journals, read
from fuzzfarm.reports.nightly import table
from fuzzfarm.reports.nightly.jobs import Job, plan, settings
from fuzzfarm.reports.nightly.results import Result, result
from fuzzfarm.targets.discovery.registry import discover


def merge(inputs: ActionInputs, environment: Mapping[str, str]) -> tuple[int, str]:
    """Merge the crashes and corpora of this run's jobs. Return the exit code and a Markdown
    summary.

    A planned job that uploaded no results counts as failed.
    """
    privacy.screen_arrived(inputs, environment)
    arrived = artifacts.arrived(inputs)
    planned = plan(discover(), settings())
    results = [_result(job, arrived.get(job.name)) for job in planned]
    home = open_home(inputs.home)
    found = (path for folder in arrived.values() for path in folder.glob("kept/crashes"))
    crashes = [str(path.parent) for path in found]
    import_code = (
        follow("triage", "import", *crashes, "--home", str(home.root))[0] if crashes else 0
    )
    corpora = [path for folder in arrived.values() for path in folder.glob("kept/corpus")]
    lost = [path for path in corpora if not _pulled(path, home)]
    inputs.kept.mkdir(parents=True, exist_ok=True)
    remote = str(inputs.kept / "corpus")
    push_code, _ = follow("fuzz", "corpus", "push", remote, "--home", str(home.root))
    history.write_pages(inputs, home)
    links = github.links(environment, artifacts.ARTIFACT)
    code = table.exit_code(results) or import_code or push_code or (SHRUNK if lost else 0)
    return code, table.markdown(results, links)


def _pulled(remote: pathlib.Path, home: Home) -> bool:
    """Pull a job's corpus into the state directory, and return whether it was complete."""
    return follow("fuzz", "corpus", "pull", str(remote), "--home", str(home.root))[0] == 0


def _result(job: Job, arrived: pathlib.Path | None) -> Result:
    home = None if arrived is None else Home(arrived / "reports" / "home")
    return result(job, read(home, None) if home and journals(home) else None)
