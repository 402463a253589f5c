"""Rejects mistakes in a cluster's settings before any node starts."""

from __future__ import annotations

import difflib
import math
import re
from collections.abc import Collection, Iterator
from typing import Final

from fuzzfarm.targets.frontends.cluster.nodes.placeholders import NAMES as PLACEHOLDERS
from fuzzfarm.targets.frontends.cluster.settings import FAULTS, PROMISES, ROLES, ClusterSettings
from fuzzfarm.targets.frontends.cluster.suite import THRESHOLDS

MOST_NODES: Final = 50
_LIMITS: Final = (*PROMISES, *THRESHOLDS, "step-down", "start")
_COMMANDS: Final = ("command", "sidecar", "setup", "admit", "join", "leave", "members", "leader")
_PLACEHOLDER: Final = re.compile(r"(?<![$%{])\{(\w+)\}")
"""A word in braces, unless it belongs to the syntax of a shell, of curl or of a Go template."""
_CLASS: Final = re.compile(r"[^\W\d][\w.]*:[^\W\d][\w.]*")
_URL: Final = re.compile(
    r"(?:resp|mysql)://(?:[^/]*@)?(?P<host>[^/@]*?)(?::(?P<port>[^:/]*))?(/.*)?"
)
_CLIENTS: Final = '"resp://{address}:6379", "mysql://USER@{address}:3306/SCHEMA" or "module:Class"'


def mistakes(settings: ClusterSettings) -> Iterator[str]:
    """Yield one line with the cause and the fix for each mistake."""
    yield from _of_nodes(settings)
    yield from _of_placeholders(settings)
    yield from _of_client(settings.client)
    yield from _of_promises(settings)
    for fault in settings.faults:
        if fault not in FAULTS:
            yield f'the fault "{fault}" is unknown: {_choice(fault, FAULTS)}'
    for name, limit in settings.limits.items():
        if name not in _LIMITS:
            yield f"limits.{name} is unknown: {_choice(name, _LIMITS)}"
        elif type(limit) not in (int, float) or not 0 < limit < math.inf:
            yield f"limits.{name} = {limit!r} is not a time: give a positive number of seconds"


def _of_nodes(settings: ClusterSettings) -> Iterator[str]:
    if not settings.command:
        yield 'it has no command: write, for example, command = ["./server", "{address}:7000"]'
    if not 1 <= settings.nodes <= MOST_NODES:
        yield f"nodes = {settings.nodes} is out of range: use 1 to {MOST_NODES}"
    if not 0 < settings.start_seconds < math.inf or settings.memory_mib <= 0:
        yield "start_seconds and memory_mib must be positive"
    if not 0 <= settings.parallel <= MOST_NODES:
        yield f"parallel = {settings.parallel} is out of range: use 1 to {MOST_NODES}"
    if any(name.startswith("/") or ".." in name.split("/") for name in settings.files):
        yield "files are written into {dir}: use relative names without .."
    for name, text in settings.files.items():
        if not isinstance(text, str):
            yield f'files.{name} is not text: put a name with a dot in quotes, as in "a.conf" = "…"'
    for role, words in settings.arguments.items():
        if role not in ROLES:
            yield f"arguments.{role} is unknown: {_choice(role, ROLES)}"
        elif not isinstance(words, list | tuple) or not all(isinstance(it, str) for it in words):
            yield f'arguments.{role} is not a list of strings: write, for example, ["--join"]'
    for key in _COMMANDS:
        if any("\0" in word for word in getattr(settings, key)):
            yield f"{key} has a NUL character: remove it"


def _of_placeholders(settings: ClusterSettings) -> Iterator[str]:
    texts = [(key, word) for key in _COMMANDS for word in getattr(settings, key)]
    texts += [("peer", settings.peer)]
    lists = [words for words in settings.arguments.values() if isinstance(words, list | tuple)]
    texts += [("arguments", str(word)) for words in lists for word in words]
    texts += [("environment", str(value)) for value in settings.environment.values()]
    texts += [("files", str(value)) for value in settings.files.values()]
    for key, text in texts:
        for name in _PLACEHOLDER.findall(text):
            if name in PLACEHOLDERS or name.isdigit():
                continue
            near = difflib.get_close_matches(name.lower(), PLACEHOLDERS, n=1, cutoff=0.75)
            # Scripts and configuration files have braces of their own, as in `awk '{print}'`.
            is_script = key == "files" or len(text.split()) > 1 or text == "{print}"
            if name == "port":
                yield f"{key} has {{port}}: each node has its own {{address}}, so write a number"
            elif near or not is_script:
                known = ", ".join(f"{{{it}}}" for it in near or PLACEHOLDERS)
                yield f"{key} has the unknown placeholder {{{name}}}: use {known}"


def _of_client(client: str) -> Iterator[str]:
    if not client or _CLASS.fullmatch(client):
        return
    # The message leaves out the text, which may have a password.
    if (url := _URL.fullmatch(client)) is None:
        yield f"the client has an unknown form: write {_CLIENTS}"
    elif url["host"] != "{address}":
        yield "the client's host must be {address}, which stands for each node in turn"
    elif (port := url["port"]) is not None and not (port.isdecimal() and 0 < int(port) < 1 << 16):
        yield f'the client\'s port "{port}" is invalid: write the number that the nodes listen on'


def _of_promises(settings: ClusterSettings) -> Iterator[str]:
    if not settings.promises:
        yield f"it has no promises, so nothing would be checked: list any of {', '.join(PROMISES)}"
    for promise in settings.promises:
        needs = f'the promise "{promise}" needs'
        if promise not in PROMISES:
            yield f'the promise "{promise}" is unknown: {_choice(promise, PROMISES)}'
        elif promise == "membership":
            if not settings.members and not _CLASS.fullmatch(settings.client):
                yield f"{needs} a `members` command, or a client class with members(): add one"
        elif promise == "one-leader":
            if not settings.leader and not settings.client:
                yield f"{needs} a `leader` command, or a client that knows the role: add one"
        elif not settings.client:
            yield f"{needs} a client: write client = {_CLIENTS}"


def _choice(name: str, known: Collection[str]) -> str:
    near = difflib.get_close_matches(name.lower(), known, n=1)
    return f'write "{near[0]}"' if near else f"use {', '.join(known)}"
