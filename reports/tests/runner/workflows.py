"""Finds the workflows in the manual, and the folders of the actions that a workflow uses."""

from __future__ import annotations

import pathlib
import re
import shutil
import textwrap
from collections.abc import Mapping
from typing import Any

import yaml

from fuzzfarm.harness.tests.farm import git
from fuzzfarm.reports.tests.runner.supplies import HERE, ROOT

STAND_INS = HERE / "actions"
DIFFERENCES = "reports/action/differences.py"


def shown_in(page: str | pathlib.Path) -> list[str]:
    """Return the complete workflows of a page, such as `docs/tutorial.md`."""
    blocks = re.findall(r"```ya?ml[^\n]*\n(.*?)```", (ROOT / page).read_text("utf-8"), re.DOTALL)
    return [text for text in map(textwrap.dedent, blocks) if re.search(r"(?m)^jobs:", text)]


def copy_working_tree(folder: pathlib.Path) -> None:
    """Copy fuzzfarm's files, including those that are not committed yet."""
    for name in git(ROOT, "ls-files", "-z", "-co", "--exclude-standard").split("\0"):
        if (ROOT / name).is_file() or (ROOT / name).is_symlink():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name, follow_symlinks=False)


def set_defaults(fuzzfarm: pathlib.Path, defaults: Mapping[str, object], executions: int) -> None:
    """Give a copy of fuzzfarm the original action, but with these defaults for its inputs.

    Its nightly runs and `fuzz diff` have a seed and count executions, so that they repeat on a busy
    machine.
    """
    action = yaml.safe_load((ROOT / "action.yml").read_bytes())
    for name, value in defaults.items():
        action["inputs"][name]["default"] = str(value)
    (step,) = (step for step in action["runs"]["steps"] if step.get("id") == "farm")
    is_night = "inputs.mode != 'plan' && github.event_name != 'pull_request'"
    budget = f"' --seed 1 --executions {executions}'"
    step["env"]["FUZZFARM_SELECT"] += f"${{{{ {is_night} && {budget} || '' }}}}"
    (fuzzfarm / "action.yml").write_text(yaml.safe_dump(action, sort_keys=False), "utf-8")
    source = (ROOT / DIFFERENCES).read_text("utf-8")
    timed = '"--minutes", f"{inputs.diff_minutes:g}"'
    assert timed in source
    counted = f'"--seed", "1", "--executions", "{executions}"'
    (fuzzfarm / DIFFERENCES).write_text(source.replace(timed, counted), "utf-8")


def local_actions(workflow: dict[str, Any], fuzzfarm: pathlib.Path) -> dict[str, pathlib.Path]:
    """Return the folder for each `OWNER/NAME@REF` that the workflow or fuzzfarm's action uses."""
    action = yaml.safe_load((fuzzfarm / "action.yml").read_bytes())
    steps = [step for job in (*workflow["jobs"].values(), action["runs"]) for step in job["steps"]]
    folders = {}
    for step in steps:
        address, _, ref = step.get("uses", "").partition("@")
        if not ref:
            continue
        owner, name, *subfolder = address.split("/")
        folder = fuzzfarm if name == "fuzzfarm" else STAND_INS / name
        assert folder.joinpath(*subfolder, "action.yml").exists(), f"{address} has no stand-in"
        folders[f"{owner}/{name}@{ref}"] = folder
    return folders
