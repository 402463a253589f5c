"""Handles the options of pytest plugins that are not installed, or that the farm switches off."""

from __future__ import annotations

import os
import re
from typing import Any, Final

_DISPENSABLE: Final = {
    "pytest-cov": r"--(no-)?cov(-.+)?",
    "pytest-xdist": r"-n(\d+|auto|logical)?|--((num|max)processes|dist|max-worker-restart)",
    "pytest-timeout": r"--(session-)?timeout([-_].+)?",
    "pytest-rerunfailures": r"--(reruns(-delay)?|only-rerun|rerun-except)",
    "pytest-randomly": r"--randomly-.+",
    "pytest-random-order": r"--random-order(-.+)?",
    "pytest-benchmark": r"--benchmark-.+",
    "pytest-html": r"--(self-contained-)?html",
    "pytest-instafail": r"--instafail",
    "pytest-forked": r"--forked",
}
"""The options of the plugins that only schedule, measure or report tests, as the farm does."""
_WITHOUT_VALUE: Final = re.compile(
    r"--no-cov.*|--cov-(branch|append|reset)|-n.+|--randomly-dont-.+|--random-order|--instafail"
    r"|--benchmark-(skip|only|enable|disable.*|autosave|verbose)|--self-contained-html|--forked"
)
_NEEDED: Final = {
    "pytest-django": r"--(ds|dc|(reuse|create)-db|(no-?)?migrations|django-.+)",
    "pytest-asyncio": r"--asyncio-.+",
    "pytest-socket": r"--(disable-socket|allow-hosts|allow-unix-socket)",
    "pytest-doctestplus": r"--doctest-(plus|rst)",
    "pytest-mypy": r"--mypy",
    "typeguard": r"--typeguard-.+",
}
"""The options of the plugins without which the tests would behave differently."""
_UNKNOWN: Final = re.compile(r"unrecognized arguments: (-[\w-]+)|Unknown config option: (\w+)")


def drop_dispensable(arguments: list[str], parser: Any) -> None:
    """Remove the dispensable options that pytest's parser does not know, with their values."""
    unknown = parser.parse_known_and_unknown_args(arguments)[1]
    kept = []
    expects_value = False
    for word in arguments:
        name, equals, _ = word.partition("=")
        if word in unknown and any(re.fullmatch(known, name) for known in _DISPENSABLE.values()):
            expects_value = not (equals or _WITHOUT_VALUE.fullmatch(name))
            continue
        if word.startswith("-") or not expects_value:
            kept.append(word)
        expects_value = False
    arguments[:] = kept


def drop_unknown(arguments: list[str], parser: Any) -> list[str]:
    """Remove all options that pytest's parser does not know, and return their names."""
    unknown = parser.parse_known_and_unknown_args(arguments)[1]
    kept = []
    names = []
    may_be_value = False
    for word in arguments:
        is_option = word.startswith("-")
        if is_option and word in unknown:
            names.append(word.partition("=")[0])
            may_be_value = "=" not in word
            continue
        if is_option or not may_be_value or os.path.lexists(word.partition("::")[0]):
            kept.append(word)
        may_be_value = False
    arguments[:] = kept
    return names


def with_advice(message: str) -> str:
    """Return one of pytest's errors, with the fix if an option or a setting is unknown."""
    found = _UNKNOWN.search(message)
    if found is None:
        return message
    from fuzzfarm.targets.support import install_advice

    option = found[1] or "--" + found[2].lower().replace("_", "-")
    for plugin, pattern in (_DISPENSABLE | _NEEDED).items():
        if re.fullmatch(pattern, option):
            return f"{found[0]}, which needs {plugin}: {install_advice.for_project([plugin])}"
    return f"{message}; correct it, or install the pytest plugin that defines it"
