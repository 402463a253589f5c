"""Finds secrets in the environment: by variable name, inside URLs, and from project settings."""

from __future__ import annotations

import dataclasses
import fnmatch
import os
import pathlib
import re
import urllib.parse
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import read

TABLE: Final = "tool.fuzzfarm.secrets"
SHORTEST: Final = 6
"""The minimum length of a value that is masked because of its variable's name."""
SHORTEST_NAMED: Final = 4
"""The minimum length of a value that is masked because the settings list its variable."""

Secrets = dict[str, tuple[str, ...]]
"""The secret texts in each variable, by the variable's name."""

_CREDENTIAL: Final = (
    r"(?:PASSW(?:OR)?DS?|PASSPHRASE|SECRETS?|TOKENS?|CREDENTIALS?|WEBHOOK"
    r"|(?:API|ACCESS|SECRET|PRIVATE|AUTH)KEY"
    r"|(?<![A-Z])(?:KEYS?|PASS|PWD?|AUTH|AUTHORIZATION|BEARER|COOKIE|CREDS|JWT|PAT|SALT))(?![A-Z])"
)
_ABOUT_A_CREDENTIAL: Final = (
    r"^PWD$|PUBLIC_?KEY|^GIT_CONFIG_KEY_|(?:CACHE|SORT|PARTITION|PRIMARY)_KEY"
    r"|_(?:FILE|PATH|DIR|SOCK|SOCKET|NAME|USER|USERNAME|HOST|PORT|TYPE|METHOD|MODE|BACKEND"
    r"|PROVIDER|ALGORITHM|TIMEOUT|TTL|LENGTH|LIMIT)$"
)
_PLACEHOLDERS: Final = (
    r"(?i)enabled?|disabled?|default|required|optional|unknown|undefined|always|secret|password"
    r"|changeme|example|testing|postgres|mariadb|localhost|[\d.]{1,7}"
)
_LOGIN: Final = r"://([^\s:/@]*)(?::([^\s/]+|[^\s@]*[^\s@\d/][^\s@]*))?@"
_PARAMETER: Final = (
    r"(?i)(?:password|passwd|pwd|secret|token|api_?key|accountkey|\bsig)=([^\s&;'\"]+)"
)


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """The table `[tool.fuzzfarm.secrets]`. Its entries are variable names or glob patterns."""

    mask: tuple[str, ...] = ()
    """The variables to treat as secret, whatever their names are."""
    ignore: tuple[str, ...] = ()
    """The variables that look secret but must not be masked."""


def settings() -> Settings:
    """Return the settings of the project around the working directory.

    The variables with passwords of attached servers are added to `mask`. Raise FarmError if the
    table is malformed. A `pyproject.toml` that cannot be read counts as empty here, because the
    search for targets reports it.
    """
    try:
        project = find_project(pathlib.Path.cwd())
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
    entries = servers.values() if isinstance(servers, Mapping) else ()
    names = (entry.get("password") for entry in entries if isinstance(entry, Mapping))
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
        texts = list(_embedded(value))
        if name in chosen.mask or _matches(name, chosen.mask):
            texts.append(value)
        elif _is_credential(name):
            texts += _by_name(value)
        if texts:
            found[name] = tuple(dict.fromkeys(texts))
    return found


def _matches(name: str, patterns: tuple[str, ...]) -> bool:
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)


def _is_credential(name: str) -> bool:
    name = name.upper()
    return bool(re.search(_CREDENTIAL, name)) and not re.search(_ABOUT_A_CREDENTIAL, name)


def _by_name(value: str) -> Iterator[str]:
    """Yield the secret part of a value whose variable is named like a credential."""
    if "://" in value and (url := re.fullmatch(r"[a-z][\w+.-]*://[^\s/]*(\S*)", value)):
        # The host is not secret, but the path of a webhook is.
        if re.search(r"[\w-]{16}", url[1]):
            yield url[1].lstrip("/")
    elif not _is_trivial(value) and not _is_path(value):
        yield value
        if login := re.fullmatch(r"(?i:bearer|basic|token) (\S{6,})|[^\s:]+:(\S{8,})", value):
            yield login[1] or login[2]


def _embedded(value: str) -> Iterator[str]:
    """Yield the passwords and tokens in the URLs and connection strings of a value."""
    for user, password in re.findall(_LOGIN, value) if "://" in value else ():
        if not password:
            yield from [user] if len(user) >= 16 else []  # a token used as the user name
        elif _is_trivial(password):  # the word alone is too common to be masked everywhere
            yield f"{user}:{password}@"
        else:
            yield from (password, urllib.parse.unquote(password))
    if "=" in value:
        for text in re.findall(_PARAMETER, value):
            if not _is_trivial(text) and not _is_path(text):
                yield from (text, urllib.parse.unquote(text))


def _is_trivial(value: str) -> bool:
    return len(value) < SHORTEST or re.fullmatch(_PLACEHOLDERS, value) is not None


def _is_path(value: str) -> bool:
    """Return whether the value names a file. A random key may begin with a slash, too."""
    if "/" not in value:
        return False
    top = "/".join(value.split("/")[:2])
    return value.startswith(("~/", "./", "../")) or (top != "/" and os.path.lexists(top))
