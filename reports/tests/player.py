"""Plays workflows and composite actions as GitHub does, step by step, on this machine.

`run` steps really run. The few actions of others that the farm uses have stand-ins that keep files
in folders: a cache whose entries cannot be changed, and artifacts by run.
"""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import shutil
import subprocess

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
TOKEN = re.compile(r"\s*('(?:[^']|'')*'|&&|\|\||==|!=|[!()]|[A-Za-z_][\w.-]*)")
WORDS = {"&&": " and ", "||": " or ", "!": " not ", "==": "==", "!=": "!=", "(": "(", ")": ")"}
EXPRESSION = re.compile(r"\$\{\{(.*?)\}\}", re.DOTALL)

OWN = ("VIRTUAL_ENV", "PYTHON", "PYTEST", "GITHUB", "FUZZ", "XDG_STATE_HOME", "UV_PROJECT")
"""Beginnings of variables that a machine of its own would not have."""


def value(expression: str, context: dict):
    """What an expression of GitHub's gives: names, texts, comparisons, `&&`, `||`, `!`."""
    words, names = [], []
    for token in TOKEN.findall(expression):
        if token in WORDS:
            words.append(WORDS[token])
            continue
        if token[0] == "'":
            names.append(token[1:-1].replace("''", "'"))
        elif token in ("always", "fromJSON"):
            names.append({"always": lambda: True, "fromJSON": lambda text: text}[token])
        else:
            found = context
            for part in token.split("."):
                found = found.get(part, "") if isinstance(found, dict) else ""
            names.append(found)
        words.append(f"_[{len(names) - 1}]")
    return eval("".join(words), {"_": names})


def filled(text, context: dict) -> str:
    """A text of a workflow with its expressions replaced by their values."""
    if isinstance(text, bool):
        return str(text).lower()

    def told(found: re.Match) -> str:
        result = value(found[1], context)
        if isinstance(result, bool):
            return str(result).lower()
        return "" if result is None else str(result)

    return EXPRESSION.sub(told, str(text))


@dataclasses.dataclass
class Github:
    """What outlives a machine: caches, artifacts by run, and the number of the last run."""

    folder: pathlib.Path
    api: str
    token: str
    repository: str
    run: int = 0
    lost: tuple[str, ...] = ()
    """Jobs whose artifacts never arrive."""

    @property
    def programs(self) -> pathlib.Path:
        """Programs of GitHub's machines that install others, which are here already."""
        place = self.folder / "programs"
        if not place.exists():
            place.mkdir(parents=True)
            for name in ("pipx", "sudo"):
                (place / name).write_text("#!/bin/sh\n", encoding="utf-8")
                (place / name).chmod(0o755)
        return place

    def play(self, project: pathlib.Path, workflow: str, event: str = "schedule") -> dict:
        """Each job of a workflow in a checkout and a machine of its own, one for each line of its
        matrix; how each ended."""
        self.run += 1
        done: dict[str, Machine] = {}
        needs: dict = {}
        for name, job in yaml.safe_load(workflow)["jobs"].items():
            context = {"needs": needs, "github": {"event_name": event}, "inputs": {}}
            matrix = job.get("strategy", {}).get("matrix", "")
            lines = json.loads(filled(matrix, context))["include"] if matrix else [{}]
            for line in lines:
                label = line.get("name", name)
                machine = Machine(self, self.folder / f"run-{self.run}" / label, project, event)
                told = machine.steps(job["steps"], {}, None, {**context, "matrix": line})
                done[label] = machine
                here = {"steps": {key: {"outputs": one} for key, one in told.items()}}
                outputs = {key: filled(one, here) for key, one in job.get("outputs", {}).items()}
                needs[name] = {"outputs": outputs}
        return done


class Machine:
    """One machine of a run: a workspace, a temporary folder, and steps."""

    def __init__(self, hub: Github, folder: pathlib.Path, project: pathlib.Path, event: str):
        self.hub, self.project = hub, project
        self.workspace, self.temporary = folder / "work", folder / "temp"
        self.temporary.mkdir(parents=True)
        self.workspace.mkdir()
        self.failed = False
        self.log = ""
        self.github = {
            "event_name": event,
            "run_id": str(hub.run),
            "run_attempt": "1",
            "token": hub.token,
            "event": {"repository": {"default_branch": "main"}},
        }
        self.summary = ""

    def steps(
        self, steps: list, inputs: dict, action: pathlib.Path | None, around: dict | None = None
    ) -> dict:
        """Play steps in order; returns what each with an id has put out."""
        outputs: dict = {}
        for number, step in enumerate(steps):
            context = {
                **(around or {}),
                "inputs": inputs,
                "github": self.github,
                "runner": {"temp": str(self.temporary)},
                "steps": {key: {"outputs": told} for key, told in outputs.items()},
            }
            condition = str(step.get("if", "")).strip()
            if self.failed and "always()" not in condition:
                continue
            if condition and not value(condition, context):
                continue
            variables = {key: filled(one, context) for key, one in step.get("env", {}).items()}
            given = {key: filled(one, context) for key, one in step.get("with", {}).items()}
            if "run" in step:
                code, told = self._run(filled(step["run"], context), variables, action, number)
            else:
                code, told = self._use(step["uses"], given)
            outputs[step.get("id", number)] = told
            self.failed |= code != 0 and not step.get("continue-on-error")
        return outputs

    def _run(self, script: str, variables: dict, action: pathlib.Path | None, number: int):
        out, summary = self.temporary / f"output-{number}", self.temporary / "summary"
        surroundings = {
            **{key: one for key, one in os.environ.items() if not key.startswith(OWN)},
            "PATH": f"{self.hub.programs}{os.pathsep}{os.environ['PATH']}",
            "RUNNER_TEMP": str(self.temporary),
            "GITHUB_ACTION_PATH": str(action),
            "GITHUB_API_URL": self.hub.api,
            "GITHUB_REPOSITORY": self.hub.repository,
            "GITHUB_EVENT_NAME": self.github["event_name"],
            "GITHUB_RUN_ID": self.github["run_id"],
            "GITHUB_OUTPUT": str(out),
            "GITHUB_STEP_SUMMARY": str(summary),
            **variables,
        }
        done = subprocess.run(
            ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", script],
            cwd=self.workspace,
            env=surroundings,
            capture_output=True,
            text=True,
            check=False,
            timeout=600,
        )
        self.log += done.stdout + done.stderr
        self.summary = summary.read_text(encoding="utf-8") if summary.exists() else ""
        lines = out.read_text(encoding="utf-8").splitlines() if out.exists() else []
        return done.returncode, dict(line.split("=", 1) for line in lines)

    def _use(self, uses: str, given: dict):
        """A step that is somebody's action; the farm's own is played, too."""
        name = uses.partition("@")[0]
        if name.endswith("/fuzzfarm") or name == "./":
            root = self.workspace if name == "./" else ROOT
            told = yaml.safe_load((root / "action.yml").read_text(encoding="utf-8"))
            inputs = {key: one.get("default", "") for key, one in told["inputs"].items()}
            outputs = self.steps(told["runs"]["steps"], {**inputs, **given}, root)
            return int(self.failed), outputs.get("farm", {})
        stand_in = getattr(self, f"_{name.partition('/')[2].replace('/', '_').replace('-', '_')}")
        return 0, stand_in(given) or {}

    def _checkout(self, _given: dict) -> None:
        subprocess.run(["git", "clone", "-q", self.project, self.workspace], check=True)

    def _cache_restore(self, given: dict) -> dict:
        entries = sorted((self.hub.folder / "caches").glob(f"{given['restore-keys'].strip()}*"))
        if not entries:
            return {}
        newest = max(entries, key=lambda entry: entry.stat().st_mtime_ns)
        shutil.copytree(newest, given["path"], dirs_exist_ok=True)
        return {"cache-matched-key": newest.name}

    def _cache_save(self, given: dict) -> None:
        shutil.copytree(given["path"], self.hub.folder / "caches" / given["key"])

    def _upload_artifact(self, given: dict) -> None:
        if given["name"].endswith(self.hub.lost or ("\0",)):
            return
        place = self.hub.folder / "artifacts" / str(self.hub.run) / given["name"]
        for path in map(pathlib.Path, given["path"].split()):
            if path.exists():
                shutil.copytree(path, place / path.name, dirs_exist_ok=True)

    def _download_artifact(self, given: dict) -> None:
        run = self.hub.folder / "artifacts" / given.get("run-id", str(self.hub.run))
        if "name" in given:
            shutil.copytree(run / given["name"], given["path"], dirs_exist_ok=True)
            return
        for place in run.glob(given["pattern"]):
            shutil.copytree(place, pathlib.Path(given["path"]) / place.name, dirs_exist_ok=True)
