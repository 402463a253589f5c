"""Runs workflows and composite actions on this machine, step by step, as GitHub does.

`run` steps really run. The few third-party actions that fuzzfarm uses have stand-ins that keep
files in folders: a cache with immutable entries, and artifacts by run. They follow the source of
the versions that `action.yml` pins.
"""

from __future__ import annotations

import dataclasses
import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import urllib.parse
import venv

import yaml

from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.uv_program import find_uv

ROOT = pathlib.Path(__file__).resolve().parents[2]
TOKEN = re.compile(r"\s*('(?:[^']|'')*'|&&|\|\||==|!=|[!()]|[A-Za-z_][\w.-]*)")
FUNCTIONS = {"always": lambda: True, "cancelled": lambda: False, "fromJSON": lambda text: text}
WORDS = {"&&": " and ", "||": " or ", "!": " not ", "==": "==", "!=": "!=", "(": "(", ")": ")"}
EXPRESSION = re.compile(r"\$\{\{(.*?)\}\}", re.DOTALL)

OWN = (
    "VIRTUAL_ENV",
    "PYTHON",
    "PYTEST",
    "GITHUB",
    "FUZZ",
    "XDG_STATE_HOME",
    "UV_PROJECT",
    "UV_PYTHON",
    "CONDA",
    "RUNNER",
)
"""The prefixes of variables that a fresh runner would not have."""


def value(expression: str, context: dict):
    """Evaluate a GitHub expression with names, strings, comparisons, `&&`, `||` and `!`."""
    words, names = [], []
    for token in TOKEN.findall(expression):
        if token in WORDS:
            words.append(WORDS[token])
            continue
        if token[0] == "'":
            names.append(token[1:-1].replace("''", "'"))
        elif token in FUNCTIONS:
            names.append(FUNCTIONS[token])
        else:
            found = context
            for part in token.split("."):
                found = found.get(part, "") if isinstance(found, dict) else ""
            names.append(found)
        words.append(f"_[{len(names) - 1}]")
    return eval("".join(words), {"_": names})


def filled(text, context: dict) -> str:
    """Return workflow text with its expressions replaced by their values."""
    if isinstance(text, bool):
        return str(text).lower()

    def substitute(found: re.Match) -> str:
        result = value(found[1], context)
        if isinstance(result, bool):
            return str(result).lower()
        return "" if result is None else str(result)

    return EXPRESSION.sub(substitute, str(text))


@dataclasses.dataclass
class Github:
    """The state that outlives a runner: caches, artifacts by run, and the last run number."""

    folder: pathlib.Path
    api: str
    token: str
    repository: str
    run: int = 0
    lost: tuple[str, ...] = ()
    """Jobs whose artifacts never arrive."""

    installs_uv: bool = False
    """Whether each job installs uv, which takes half of the time of a short job."""

    starts_cold: bool = False
    """Whether jobs have only the code cache that the action keeps, and not that of the tests."""

    pythons: dict[str, str] = dataclasses.field(default_factory=dict)
    """The interpreters that actions/setup-python offers by version, if not the current one."""

    def cache(self, key: str, path: str = "fuzzfarm/kept") -> pathlib.Path:
        """Return the folder of a cache entry. `path` is relative to the temporary folder."""
        return self.folder.joinpath("caches", *(urllib.parse.quote(one, "") for one in (path, key)))

    @property
    def programs(self) -> pathlib.Path:
        """Return a folder with a Python without packages, and installers that do nothing."""
        place = self.folder / "programs" / "bin"
        if not place.exists():
            venv.create(place.parent, symlinks=True)
            for name in ("pipx", "sudo"):
                (place / name).write_text("#!/bin/sh\n", encoding="utf-8")
                (place / name).chmod(0o755)
        return place

    def play(self, project: pathlib.Path, workflow: str, event: str = "schedule") -> dict:
        """Run each job of a workflow, once per matrix entry, and return the results.

        Each job gets its own checkout and machine.
        """
        self.run += 1
        done: dict[str, Machine] = {}
        needs: dict = {}
        for name, job in yaml.safe_load(workflow)["jobs"].items():
            context = {"needs": needs, "github": {"event_name": event}, "inputs": {}}
            matrix = job.get("strategy", {}).get("matrix", "")
            for line in _lines(matrix, context):
                label = line.get("name", "-".join(map(str, line.values())) or name)
                machine = Machine(self, self.folder / f"run-{self.run}" / label, project, event)
                outcome = machine.steps(job["steps"], {}, None, {**context, "matrix": line})
                done[label] = machine
                here = {"steps": {key: {"outputs": one} for key, one in outcome.items()}}
                outputs = {key: filled(one, here) for key, one in job.get("outputs", {}).items()}
                needs[name] = {"outputs": outputs}
        return done


def _lines(matrix: str | dict, context: dict) -> list[dict]:
    """Return the jobs of a matrix, which is an expression or a table of lists."""
    if isinstance(matrix, dict):
        return [dict(zip(matrix, it, strict=True)) for it in itertools.product(*matrix.values())]
    return json.loads(filled(matrix, context))["include"] if matrix else [{}]


class Machine:
    """One machine of a run: a workspace, a temporary folder, and steps."""

    def __init__(self, hub: Github, folder: pathlib.Path, project: pathlib.Path, event: str):
        self.hub, self.project = hub, project
        self.workspace, self.temporary = folder / "work", folder / "temp"
        self.temporary.mkdir(parents=True)
        self.workspace.mkdir()
        if not hub.installs_uv:
            uv = self.temporary / "fuzzfarm" / "tools" / "bin" / "uv"
            uv.parent.mkdir(parents=True)
            uv.symlink_to(find_uv())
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
        self.variables = {"PATH": f"{hub.programs}{os.pathsep}{os.environ['PATH']}"}
        """The environment variables of the job, which steps can extend."""
        if hub.starts_cold:
            self.variables["XDG_CACHE_HOME"] = str(folder / "cache")
            self.variables["UV_CACHE_DIR"] = _uv_cache()
        else:
            self.variables[user_cache.PORTABLE] = str(user_cache.portable_folder())
        self.outputs: dict = {}
        """The outputs of the farm's action."""

    def steps(
        self, steps: list, inputs: dict, action: pathlib.Path | None, around: dict | None = None
    ) -> dict:
        """Run steps in order, and return the outputs of those that have an ID."""
        outputs: dict = {}
        earlier = (around or {}).get("steps", {})
        for number, step in enumerate(steps):
            context = {
                **(around or {}),
                "inputs": inputs,
                "github": self.github,
                "runner": {"temp": str(self.temporary)},
                "steps": earlier | {key: {"outputs": one} for key, one in outputs.items()},
            }
            condition = str(step.get("if", "")).strip()
            if self.failed and "always()" not in condition and "!cancelled()" not in condition:
                continue
            if condition and not value(condition, context):
                continue
            variables = {key: filled(one, context) for key, one in step.get("env", {}).items()}
            given = {key: filled(one, context) for key, one in step.get("with", {}).items()}
            if "run" in step:
                code, outcome = self._run(filled(step["run"], context), variables, action, number)
            else:
                code, outcome = self._use(step["uses"], given)
            outputs[step.get("id", number)] = outcome
            self.failed |= code != 0 and not step.get("continue-on-error")
        return outputs

    def _run(self, script: str, variables: dict, action: pathlib.Path | None, number: int):
        out, summary = self.temporary / f"output-{number}", self.temporary / "summary"
        added, folders = self.temporary / "variables", self.temporary / "folders"
        for file in (out, added, folders):
            file.write_bytes(b"")
        surroundings = {
            **{key: one for key, one in os.environ.items() if not key.startswith(OWN)},
            **self.variables,
            "UV_PYTHON_DOWNLOADS": "never",
            "RUNNER_ENVIRONMENT": "github-hosted",
            "GITHUB_ENV": str(added),
            "GITHUB_PATH": str(folders),
            "RUNNER_TEMP": str(self.temporary),
            "GITHUB_ACTION_PATH": str(action),
            "GITHUB_API_URL": self.hub.api,
            "GITHUB_REPOSITORY": self.hub.repository,
            "GITHUB_EVENT_NAME": self.github["event_name"],
            "GITHUB_BASE_REF": "main" if self.github["event_name"] == "pull_request" else "",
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
        self.variables |= _assignments(added)
        for folder in folders.read_text(encoding="utf-8").splitlines():
            self._put_on_path(folder)
        return done.returncode, _assignments(out)

    def _put_on_path(self, folder: object) -> None:
        self.variables["PATH"] = f"{folder}{os.pathsep}{self.variables['PATH']}"

    def _use(self, uses: str, given: dict):
        """Run a `uses` step: fuzzfarm's own action, or a stand-in for another."""
        name = uses.partition("@")[0]
        if name.endswith("/fuzzfarm") or name == "./":
            root = self.workspace if name == "./" else ROOT
            manifest = yaml.safe_load((root / "action.yml").read_text(encoding="utf-8"))
            inputs = {key: one.get("default", "") for key, one in manifest["inputs"].items()}
            outputs = self.steps(manifest["runs"]["steps"], {**inputs, **given}, root)
            context = {"steps": {key: {"outputs": one} for key, one in outputs.items()}}
            self.outputs = {
                key: filled(one["value"], context) for key, one in manifest["outputs"].items()
            }
            return int(self.failed), self.outputs
        stand_in = getattr(self, f"_{name.partition('/')[2].replace('/', '_').replace('-', '_')}")
        try:
            return 0, stand_in(given) or {}
        except ActionError as error:
            self.log += f"::error::{error}\n"
            return 1, {}

    def _checkout(self, _given: dict) -> None:
        subprocess.run(["git", "clone", "-q", self.project, self.workspace], check=True)

    def _setup_python(self, given: dict) -> None:
        """Put a Python with only pip on PATH. Like the real action, activate no environment."""
        python = self.hub.pythons.get(given.get("python-version", ""), sys.executable)
        subprocess.run([python, "-m", "venv", self.temporary / "python"], check=True)
        self._put_on_path(self.temporary / "python" / "bin")

    def _entry(self, given: dict) -> pathlib.Path:
        """Return the cache entry for a key. Entries for different paths never match."""
        return self.hub.cache(given["key"], os.path.relpath(given["path"], self.temporary))

    def _cache_restore(self, given: dict) -> dict:
        """Restore the entry with the key, or the newest one with the first prefix that matches."""
        prefixes = [given["key"], *given.get("restore-keys", "").split("\n")]
        if any("," in prefix for prefix in prefixes):
            raise ActionError("Key Validation Error: a key cannot contain commas")
        exact = self._entry(given)
        entries = sorted(exact.parent.glob("*"), key=lambda entry: -entry.stat().st_mtime_ns)
        matches = [exact] if exact.exists() else []
        for prefix in filter(None, map(str.strip, prefixes)):
            matches += [one for one in entries if urllib.parse.unquote(one.name).startswith(prefix)]
        if not matches:
            return {}
        shutil.copytree(matches[0], given["path"], dirs_exist_ok=True)
        return {"cache-matched-key": urllib.parse.unquote(matches[0].name)}

    def _cache_save(self, given: dict) -> None:
        """Save an entry. An existing key or a missing path is only a warning."""
        entry = self._entry(given)
        if entry.exists() or not pathlib.Path(given["path"]).exists():
            self.log += f"[warning]Failed to save {given['key']}\n"
            return
        shutil.copytree(given["path"], entry)
        os.utime(entry)

    def _upload_artifact(self, given: dict) -> None:
        """Upload files relative to the paths' common folder, without hidden or empty entries."""
        if re.search(r'["<>|*?:/\\\r\n]', given["name"]):
            raise ActionError(f"The artifact name is not valid: {given['name']}")
        if given["name"].endswith(self.hub.lost or ("\0",)):
            return
        paths = [pathlib.Path(path) for path in given["path"].split()]
        root = pathlib.Path(os.path.commonpath(paths))
        files = [
            one.relative_to(root) for path in paths for one in path.rglob("*") if one.is_file()
        ]
        files = [file for file in files if not any(part.startswith(".") for part in file.parts)]
        place = self.hub.folder / "artifacts" / str(self.hub.run) / given["name"]
        if files and place.exists():
            if given.get("overwrite") != "true":
                raise ActionError("an artifact with this name already exists on the workflow run")
            shutil.rmtree(place)
        for file in files:
            (place / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(root / file, place / file)

    def _download_artifact(self, given: dict) -> None:
        """Download artifacts. Each gets a folder of its own only if more than one matches."""
        run = self.hub.folder / "artifacts" / given.get("run-id", str(self.hub.run))
        places = list(run.glob(given.get("name") or given.get("pattern", "*")))
        if "name" in given and not places:
            raise ActionError(f"Artifact not found for name: {given['name']}")
        path = self.workspace / given.get("path", "")
        for place in places:
            shutil.copytree(
                place, path if len(places) == 1 else path / place.name, dirs_exist_ok=True
            )


def _uv_cache() -> str:
    command = [find_uv(), "cache", "dir"]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


class ActionError(Exception):
    """The failure of a stand-in, which fails its step."""


def _assignments(file: pathlib.Path) -> dict[str, str]:
    return dict(line.split("=", 1) for line in file.read_text(encoding="utf-8").splitlines())
