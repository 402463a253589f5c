"""A request for a run as plain data, which can be stored or sent to another machine as JSON."""

from __future__ import annotations

import dataclasses
import json
import math
import os
import reprlib
import shlex
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError, one_line

UNFILED: Final = "unfiled"
"""The kind of the crashes that have no issue, or that fail a scenario of a suite."""
CRASH_KINDS: Final = ("new", "regressed", UNFILED, "known")
NEWS: Final = ("new", "regressed")
POSSIBLE: Final = "possible"
"""The word with which the possible bugs of a package count like other crashes of their kind."""
USUAL_KINDS: Final = (*NEWS, "known")
"""The kinds of crashes that fail a run by default."""
LARGEST_SCALE: Final = 100
"""The maximum size of suite scenarios, relative to their default size."""
LEAST_S: Final = 3.0
"""The shortest budget. A shorter one would end before a worker has imported its subject."""
LEAST_PLATEAU_S: Final = 1.0
"""The shortest plateau. Workers report their progress only twice a second."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class RunRequest:
    """The options of `fuzz run`, except for those that choose its output.

    The constructor raises FarmError for an invalid value. It stores lists as tuples and paths as
    strings. Selections and paths are only resolved when the run starts, in its working directory.
    """

    selections: Sequence[str] = ()
    """Checks to run. Without these and `pytest`, all targets and tests of the project run."""
    pytest: Sequence[str | os.PathLike[str]] = ()
    """Hypothesis tests, each as a path or `PATH::NAME`, optionally followed by pytest options."""
    minutes: float | None = None
    seconds: float | None = None
    executions: int | None = None
    """Number of executions after which each check stops."""
    until_plateau: float | None = None
    """Seconds of its own fuzzing time without a new branch or crash after which a check stops."""
    scale: float = 1.0
    jobs: int | None = None
    """Number of workers at a time. The default is the number of cores."""
    engine: str | None = None
    seed: int | str | None = None
    fault: str | None = None
    """Name of a bug to inject into the reference subject."""
    pins: Sequence[str] = ()
    """Requirements to install with the subject, as with `--with`."""
    seeds: Sequence[str | os.PathLike[str]] = ()
    """Folders of additional seed inputs."""
    libfuzzer: Sequence[str] = ()
    """libFuzzer flags for the harnesses, each as `NAME=VALUE`. `runs=0` only replays inputs."""
    arguments: Sequence[str] = ()
    """The command-line arguments of the harnesses."""
    allow: Sequence[str] = ()
    """Exception classes that count as a function's rejections, in addition to the usual ones."""
    only_allow: Sequence[str] = ()
    """Exception classes that count as a function's rejections, instead of the usual ones."""
    inverse: str | None = None
    """The function that undoes the selected function, for a round trip."""
    same_as: str | None = None
    """The function that must agree with the selected function."""
    format: str | None = None
    """Name of the grammar that generates a function's input."""
    roots: Sequence[str | os.PathLike[str]] = ()
    """Folders that the paths which a function or harness opens must stay in."""
    no_detect: Sequence[str] = ()
    """Injection detectors to turn off for functions and harnesses."""
    isolated: bool = False
    """Whether functions, packages and harnesses may reach only the servers that they start."""
    home: str | os.PathLike[str] | None = None
    """The state directory. The default is `$FUZZ_HOME`, or else `.fuzz`."""
    consent: bool = False
    """Whether the run may write to a server that the user started, as with `--yes`."""
    fail_on: Sequence[str] = USUAL_KINDS
    """Kinds of crashes that result in exit code 1. It may be empty."""
    sandbox: bool = True
    """Whether the sandbox applies. If it does, `$FUZZ_SANDBOX` chooses its mode."""
    python: str | os.PathLike[str] | None = None
    """The interpreter or environment for the project's code. The default is the caller's."""
    cluster: str | None = None
    """The address of the dask scheduler whose nodes do the work, or `local`."""
    tls_ca_file: str | os.PathLike[str] | None = None
    """The certificate of the cluster's authority. dask's configuration has the TLS defaults."""
    tls_cert: str | os.PathLike[str] | None = None
    tls_key: str | os.PathLike[str] | None = None
    insecure_cluster: bool = False
    """Whether a scheduler beyond loopback may be used without TLS."""
    save: bool = False
    """Whether the contracts of the user's subjects are written to the project's settings."""

    def __post_init__(self) -> None:
        for field in dataclasses.fields(self):
            value = getattr(self, field.name)
            if value is not None or field.default is not None:
                object.__setattr__(self, field.name, _normalized(field.name, value))
        self._check_ranges()
        self._check_cluster()

    @classmethod
    def from_dict(cls, record: Mapping[str, Any]) -> RunRequest:
        """Return the request with these fields. Raise FarmError for an unknown key."""
        if not isinstance(record, Mapping):
            raise FarmError(
                f'{reprlib.repr(record)} is not a run request: give e.g. {{"selections": ["resp"]}}'
            )
        for key in record:
            if key not in _FIELDS:
                raise FarmError(
                    f"run request: unknown key {reprlib.repr(key)}: use {', '.join(_FIELDS)}"
                )
        return cls(**record)

    @classmethod
    def from_json(cls, text: str | bytes) -> RunRequest:
        """Return the request in a JSON object. Raise FarmError if the text is anything else."""
        try:
            record = json.loads(text)
        except (ValueError, RecursionError) as error:
            raise FarmError(f"run request: {one_line(error)}: give a JSON object") from error
        return cls.from_dict(record)

    def to_dict(self) -> dict[str, Any]:
        """Return all fields as JSON-compatible values."""
        values = {name: getattr(self, name) for name in _FIELDS}
        return {name: list(it) if isinstance(it, tuple) else it for name, it in values.items()}

    def to_json(self) -> str:
        """Return the request as one line of JSON."""
        return json.dumps(self.to_dict())

    @property
    def budget_s(self) -> float | None:
        """The requested budget in seconds, or None if the request has none."""
        if self.minutes is not None:
            return self.minutes * 60.0
        return None if self.seconds is None else float(self.seconds)

    def command_line(self) -> str:
        """Return the shell command that starts the same run."""
        return shlex.join(["fuzz", "run", *self.selections, *self.options()])

    def options(self) -> list[str]:
        """Return the options of `fuzz run` for the fields that differ from their defaults."""
        words = []
        for field in dataclasses.fields(self):
            value = getattr(self, field.name)
            option = _FIELDS[field.name][0]
            if not option or value == field.default:
                continue
            if field.name == "fail_on":
                words += [option, ",".join(value) or "nothing"]
            elif isinstance(value, bool):
                words.append(option)
            else:
                for item in value if isinstance(value, tuple) else (value,):
                    words += [option, str(item)]
        return words

    def _check_cluster(self) -> None:
        for name in ("tls_ca_file", "tls_cert", "tls_key", "insecure_cluster"):
            if getattr(self, name) and self.cluster in (None, "local"):
                raise FarmError(
                    f"{_FIELDS[name][0]} needs a scheduler's address: add --distribute ADDRESS, or "
                    "remove the option"
                )

    def _check_ranges(self) -> None:
        if not 0 < self.scale <= LARGEST_SCALE:
            raise FarmError(
                f"--scale {self.scale:g}: give a number above 0 and at most {LARGEST_SCALE}"
            )
        if self.executions is not None and self.executions < 1:
            raise FarmError(f"--executions {self.executions}: give a number of 1 or more")
        if self.minutes is not None and self.seconds is not None:
            raise FarmError("--minutes and --seconds cannot be combined: give only one of them")
        if self.budget_s is not None and not LEAST_S <= self.budget_s < float("inf"):
            unit = "seconds" if self.minutes is None else "minutes"
            given = getattr(self, unit)
            typed = getattr(given, "text", given)  # a time from the command line keeps its spelling
            raise FarmError(
                f"--{unit} {typed}: the time budget must be at least {LEAST_S:g} seconds, e.g. "
                "--minutes 5"
            )
        if self.until_plateau is not None and not LEAST_PLATEAU_S <= self.until_plateau < math.inf:
            typed = getattr(self.until_plateau, "text", self.until_plateau)
            raise FarmError(
                f"--until-plateau {typed}: give a duration of at least {LEAST_PLATEAU_S:g} second, "
                "e.g. --until-plateau 5m"
            )
        if self.save and self.cluster is not None:
            raise FarmError(
                "--save tries the optional promises on this machine: remove --distribute"
            )
        if self.jobs is not None and self.jobs < 1:
            raise FarmError(f"--jobs {self.jobs}: give a number of 1 or more")
        if not set(self.fail_on) <= {*CRASH_KINDS, POSSIBLE}:
            raise FarmError(
                f"run request: fail_on is {reprlib.repr(list(self.fail_on))}: give a list with any "
                f"of {', '.join(CRASH_KINDS)}, {POSSIBLE}, or an empty list to ignore all crashes"
            )


_PATH: Final = (str, os.PathLike)
_NUMBER: Final = (int, float)
_FIELDS: Final[dict[str, tuple[str, tuple[type, ...], str]]] = {
    "selections": ("", (str,), "a list of strings"),
    "pytest": ("--pytest", _PATH, "a list of paths"),
    "minutes": ("--minutes", _NUMBER, "a number"),
    "seconds": ("--seconds", _NUMBER, "a number"),
    "executions": ("--executions", (int,), "a whole number"),
    "until_plateau": ("--until-plateau", _NUMBER, "a number of seconds"),
    "scale": ("--scale", _NUMBER, "a number"),
    "jobs": ("--jobs", (int,), "a whole number"),
    "engine": ("--engine", (str,), "a string"),
    "seed": ("--seed", (int, str), "a whole number or a string"),
    "fault": ("--fault", (str,), "a string"),
    "pins": ("--with", (str,), "a list of strings"),
    "seeds": ("--seeds", _PATH, "a list of paths"),
    "libfuzzer": ("--libfuzzer", (str,), "a list of strings"),
    "arguments": ("--arg", (str,), "a list of strings"),
    "allow": ("--allow", (str,), "a list of strings"),
    "only_allow": ("--only-allow", (str,), "a list of strings"),
    "inverse": ("--inverse", (str,), "a string"),
    "same_as": ("--same-as", (str,), "a string"),
    "format": ("--format", (str,), "a string"),
    "roots": ("--root", _PATH, "a list of paths"),
    "no_detect": ("--no-detect", (str,), "a list of strings"),
    "isolated": ("--isolated", (bool,), "true or false"),
    "home": ("--home", _PATH, "a path"),
    "save": ("--save", (bool,), "true or false"),
    "consent": ("--yes", (bool,), "true or false"),
    "fail_on": ("--fail-on", (str,), "a list of strings"),
    "sandbox": ("--no-sandbox", (bool,), "true or false"),
    "python": ("--python", _PATH, "a path"),
    "cluster": ("--distribute", (str,), "a string"),
    "tls_ca_file": ("--tls-ca-file", _PATH, "a path"),
    "tls_cert": ("--tls-cert", _PATH, "a path"),
    "tls_key": ("--tls-key", _PATH, "a path"),
    "insecure_cluster": ("--insecure-cluster", (bool,), "true or false"),
}
"""For each field: its option, the types of its value or of its items, and their description."""
_LISTS: Final = frozenset(name for name, it in _FIELDS.items() if it[2].startswith("a list"))


def _normalized(name: str, value: Any) -> Any:
    """Return the value as the field stores it. Raise FarmError if it has the wrong type."""
    _, types, description = _FIELDS[name]
    is_list = isinstance(value, list | tuple)
    items = list(value) if is_list else [value]
    # A bool is an int to Python, but `"jobs": true` is a mistake.
    fit = (isinstance(it, types) and isinstance(it, bool) == (bool in types) for it in items)
    if is_list != (name in _LISTS) or not all(fit):
        shown = " ".join(reprlib.repr(value).split())
        raise FarmError(f"run request: {name} is {shown}: give {description}")
    items = [os.fsdecode(it) if isinstance(it, os.PathLike) else it for it in items]
    if any(isinstance(it, str) and "\0" in it for it in items):
        raise FarmError(f"run request: {name} contains a NUL character: remove it")
    return tuple(items) if is_list else items[0]
