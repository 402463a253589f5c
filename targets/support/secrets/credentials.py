"""Decides which variables hold secrets: by their names, their values and the project's settings."""

from __future__ import annotations

import dataclasses
import fnmatch
import pathlib
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.secrets.secret_detector import (
    embedded,
    is_ordinary,
    is_secret_variable,
)
from fuzzfarm.targets.support.settings_tables import read

TABLE: Final = "tool.fuzzfarm.secrets"
SHORTEST_NAMED: Final = 4
"""The minimum length of a value that is masked because the settings list its variable."""

Secrets = dict[str, tuple[str, ...]]
"""The secret texts in each variable, by the variable's name."""


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """The table `[tool.fuzzfarm.secrets]`. Its entries are variable names or glob patterns."""

    mask: tuple[str, ...] = ()
    """The variables to treat as secret, whatever their names are."""
    ignore: tuple[str, ...] = ()
    """The variables that look secret but must not be masked."""


def settings(start: pathlib.Path | None = None) -> Settings:
    """Return the settings of the project around `start` or the working directory.

    The variables with passwords of attached servers are added to `mask`. Raise FarmError if the
    table is malformed. A `pyproject.toml` that cannot be read counts as empty here, because the
    search for targets reports it.
    """
    try:
        project = find_project(start or pathlib.Path.cwd())
    except (FarmError, OSError):
        return Settings()
    if project is None:
        return Settings()
    file, table = project
    found = _checked(table["secrets"], f"{file}: [{TABLE}]") if "secrets" in table else Settings()
    return Settings((*found.mask, *_server_passwords(table.get("servers"))), found.ignore)


def _checked(table: object, where: str) -> Settings:
    """Return the table as settings. No error repeats an entry, which may be a pasted secret."""
    entries = table.items() if isinstance(table, Mapping) else ()
    for key, names in entries:
        if key in ("mask", "ignore") and not (
            isinstance(names, list) and all(map(_is_name, names))
        ):
            raise FarmError(
                f"{where}: {key} must be a list of names of environment variables: "
                f'write {key} = ["MY_VARIABLE", "MY_PREFIX_*"]'
            )
    found = read(Settings, table, where)
    for name in sorted(set(found.mask) & set(found.ignore)):
        raise FarmError(f"{where}: {name} is in both mask and ignore: remove it from one of them")
    return found


def _is_name(entry: object) -> bool:
    return isinstance(entry, str) and re.fullmatch(r"[\w*?.-]+", entry) is not None


def _server_passwords(servers: Any) -> list[str]:
    """Return the variables that hold server passwords, ignoring malformed server entries."""
    names: list[Any] = []
    for entry in servers.values() if isinstance(servers, Mapping) else ():
        if isinstance(entry, Mapping):
            login = entry.get("login")
            more = login.get("passwords") if isinstance(login, Mapping) else None
            names += [entry.get("password"), *(more if isinstance(more, list) else ())]
            names += _server_passwords(entry.get("ports"))
    return [name for name in names if isinstance(name, str) and name]


def find(environment: Mapping[str, str], chosen: Settings) -> Secrets:
    """Return the secrets in the environment.

    >>> find({"TOKEN": "dummy-4711", "DB": "mysql://me:dummy-0815@db/x", "KEY": "1"}, Settings())
    {'TOKEN': ('dummy-4711',), 'DB': ('dummy-0815',)}
    """
    found: Secrets = {}
    for name, raw in environment.items():
        value = raw.strip()
        if len(value) < SHORTEST_NAMED:
            continue
        if name not in chosen.mask and _matches(name, chosen.ignore):
            continue
        texts = list(embedded(value))
        if name in chosen.mask or _matches(name, chosen.mask):
            texts.append(value)
        elif is_secret_variable(name):
            texts += _by_name(value)
        if texts:
            found[name] = tuple(dict.fromkeys(texts))
    return found


def _matches(name: str, patterns: tuple[str, ...]) -> bool:
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)


def _by_name(value: str) -> Iterator[str]:
    """Yield the secret part of a value whose variable is named like a credential."""
    if "://" in value and (url := re.fullmatch(r"[a-z][\w+.-]*://[^\s/]*(\S*)", value)):
        # The host is not secret, but the path of a webhook is.
        if re.search(r"[\w-]{16}", url[1]):
            yield url[1].lstrip("/")
    elif login := re.fullmatch(r"(?i:bearer|basic|token) (\S+)", value):
        yield from () if is_ordinary(login[1]) else (value, login[1])
    elif not is_ordinary(value):
        yield value
        parts = re.findall(r"^[^\s:]+:(\S{8,})$", value)  # user:password
        parts += re.findall(r"(?:^|; ?)[\w.-]+=([^\s;=][^\s;]{11,})", value)  # cookies
        yield from (part for part in parts if not is_ordinary(part))
