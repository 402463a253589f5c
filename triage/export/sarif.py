"""Exports crashes as SARIF 2.1.0, within the limits of GitHub code scanning.

Each check becomes a rule, and each crash a result.
"""

from __future__ import annotations

import ast
import base64
import contextlib
import datetime
import importlib.metadata
import json
import pathlib
import urllib.parse
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.events.finding import Certainty, Finding
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.presentation import presenting
from fuzzfarm.harness.output.presentation.checkout_paths import repository_root
from fuzzfarm.harness.output.presentation.locations import path_of, without_callers
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.home import home_option
from fuzzfarm.targets.discovery import patterns
from fuzzfarm.targets.support import bounded_files, user_code
from fuzzfarm.targets.support.escaping import for_json
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.support.source import locating
from fuzzfarm.triage.crash_entry import CrashEntry
from fuzzfarm.triage.text import safe

SCHEMA: Final = "https://json.schemastore.org/sarif-2.1.0.json"
MAX_RESULTS: Final = 25_000
"""The most results in one SARIF run.

Further results go into more runs, with separate categories.
"""
MAX_FRAMES: Final = 100
"""The most frames of one stack.

GitHub accepts 10,000 locations, but fewer are readable.
"""
MAX_TEXT: Final = 2_000
MAX_INPUT: Final = 16 * 1024
"""The size in bytes up to which an input is embedded in the file."""
_LEVEL: Final = {"fixed": "none", "allowed": "note", "flaky": "warning"}
_HELP: Final = {
    "exception": "The subject (the code under test) raised an exception that the check does "
    "not allow.",
    "oracle": "The subject and the check disagree about a result; either may be wrong.",
    "hang": "The subject exceeded the CPU time limit for one input.",
    "memory": "The subject exceeded the memory limit for one input.",
    "death": "The process crashed or exited, which often indicates a memory-safety bug.",
    "leak": "Memory, file descriptors or threads grow with the number of executions.",
}


def document(
    entries: Sequence[CrashEntry],
    root: pathlib.Path,
    home: pathlib.Path | None = None,
    category: str = "",
) -> str:
    """Return the SARIF log, with paths relative to `root`, or to the repository around it.

    `home` is the value of `--home`, for the replay commands. In code scanning, a log replaces only
    the earlier log of the same `category`.
    """
    if root.is_relative_to(repository := repository_root()):
        root = repository
    chunks = [entries[at : at + MAX_RESULTS] for at in range(0, len(entries), MAX_RESULTS)] or [[]]
    runs = [_run(chunk, root, home) for chunk in chunks]
    for number, run in enumerate(runs, 1):
        part = f"part-{number}/" if len(runs) > 1 else ""
        if category or part:  # GitHub takes the text before the last slash as the category
            run["automationDetails"] = {"id": f"{category or 'fuzzfarm'}/{part}"}
    log = {"$schema": SCHEMA, "version": "2.1.0", "runs": runs}
    text = json.dumps(log, separators=(",", ":"))  # compact, because the file size is limited
    return for_json(text, published if published(text) != text else None) + "\n"


def alerts(
    entries: Sequence[CrashEntry], named: bool, states: Sequence[str]
) -> tuple[list[CrashEntry], dict[str, int]]:
    """Return the entries to export, and the number of omitted entries for each reason.

    GitHub ignores `kind`, `baselineState` and `suppressions`, and shows every result as an open
    alert. Fixed and accepted crashes are therefore omitted unless the user `named` them. Fixed
    crashes are also kept if `states` includes "fixed".
    """
    shown: list[CrashEntry] = []
    left: dict[str, int] = {}
    for entry in entries:
        why = "accepted" if entry.accepted is not None else ""
        if not entry.crash.is_open:
            why = "" if entry.crash.state in states else entry.crash.state
        if why and not named:
            left[why] = left.get(why, 0) + 1
        else:
            shown.append(entry)
    return shown, left


def _run(
    entries: Sequence[CrashEntry], root: pathlib.Path, home: pathlib.Path | None
) -> dict[str, Any]:
    rules = {entry.rule: entry for entry in reversed(entries)}
    names = sorted(rules)
    numbers = {name: at for at, name in enumerate(names)}
    version = importlib.metadata.version("fuzzfarm")
    driver = {
        "name": "fuzzfarm",
        "version": version,
        "semanticVersion": version,
        "rules": [_rule(rules[name]) for name in names],
    }
    return {
        "tool": {"driver": driver},
        "columnKind": "unicodeCodePoints",
        "originalUriBaseIds": {
            "SRCROOT": {"description": {"text": "The repository, or a package's install folder."}},
            "HOME": {"description": {"text": "The state directory of fuzzfarm."}},
        },
        "artifacts": [_artifact(entry) for entry in entries],
        "results": [
            _result(entry, at, numbers[entry.rule], root, home) for at, entry in enumerate(entries)
        ],
    }


def _rule(entry: CrashEntry) -> dict[str, Any]:
    promise = _text(entry.promise) or "The property that the check tests."
    kinds = "\n".join(f"{kind}: {text}" for kind, text in _HELP.items())
    again = "Each result includes the command that replays it: fuzz replay CRASH-ID"
    return {
        "id": entry.rule,
        "name": "".join(part.capitalize() for part in entry.rule.replace("-", ":").split(":")),
        "shortDescription": {"text": promise},
        "fullDescription": {"text": f"The fuzzing check requires: {promise}"},
        "help": {"text": f"{promise}\n\n{kinds}\n\n{again}"},
        "defaultConfiguration": {"level": "error"},
        "properties": {
            "tags": ["fuzzing", entry.crash.target],
            "precision": "very-high",
            "problem.severity": "error",
        },
    }


def _result(
    entry: CrashEntry, at: int, rule: int, root: pathlib.Path, home: pathlib.Path | None
) -> dict[str, Any]:
    crash, finding = entry.crash, presenting.of_crash(entry.crash, home_option(home), root)
    is_possible = finding.certainty == Certainty.POSSIBLE
    fixed = crash.state == "fixed"
    result: dict[str, Any] = {
        "ruleId": entry.rule,
        "ruleIndex": rule,
        "kind": "pass" if fixed else "fail",
        "level": _LEVEL.get(crash.state, "warning" if is_possible else "error"),
        "message": {"text": _message(entry, finding)},
        "locations": [_location(entry, finding, at, root)],
        "partialFingerprints": {
            f"fuzzfarm/v{crash.fingerprint_version}": _text(crash.fingerprint),
            "primaryLocationLineHash": f"{crash.id.removeprefix('crash-')}:1",
        },
        "occurrenceCount": crash.count,
        "attachments": [
            {"description": {"text": "The input."}, "artifactLocation": _input_location(entry, at)}
        ],
        "provenance": {
            name: moment
            for name, time_s in (
                ("firstDetectionTimeUtc", crash.first_s),
                ("lastDetectionTimeUtc", crash.last_s),
            )
            if (moment := _moment(time_s))
        },
        "properties": _properties(entry) | {"certainty": finding.certainty},
    }
    if stacks := list(_stacks(crash.example.failure, root)):
        result["stacks"] = stacks
    if flow := _flow(crash.example.failure, root):
        result["codeFlows"] = [{"threadFlows": [{"locations": flow}]}]
    if crash.issues:
        result["workItemUris"] = [_uri(issue.url) for issue in crash.issues.values()]
    if fixed:
        result["baselineState"] = "absent"
    if entry.accepted is not None:
        why = {"kind": "external", "status": "accepted"}
        result["suppressions"] = [{**why, "justification": _text(entry.accepted.reason)}]
    return result


def _message(entry: CrashEntry, finding: Finding) -> str:
    crash = entry.crash
    seen_in = finding.package or finding.fuzzed
    size = f", with {counted(crash.example.size_bytes, 'byte')} of input"
    if finding.reproducer.is_encoded:
        size = ""
    lines = [
        f"{crash.title}.",
        *entry.report(finding, with_input=not crash.example.has_secret),
        f"{crash.id} ({crash.kind}, {crash.state}) was seen in {seen_in}{size}.",
        f"Replay it with: {finding.command}",
    ]
    return "\n".join(map(_line, lines))


def _line(line: str) -> str:
    """Return a line of a message. A command that escaping would change is left out."""
    text = _text(line)
    if isinstance(line, fitting.Whole) and text != line:
        return "(a line of the reproducer that only the replay shows)"
    return text


def _properties(entry: CrashEntry) -> dict[str, Any]:
    crash = entry.crash
    return {
        "tags": ["fuzzing", crash.kind, crash.state],
        "crash": crash.id,
        "target": crash.target,
        "checks": list(crash.checks),
        "subjects": list(crash.subjects),
        "package": crash.package,
        "versions": list(crash.versions),
        "state": crash.state,
        "accepted": entry.accepted is not None,
        "reproduced": crash.reproduced,
        "selection": crash.example.selection,
        "replay": crash.replay,
        "sha256": crash.example.sha256,
    }


def _stacks(failure: Failure, root: pathlib.Path) -> Iterator[dict[str, Any]]:
    """Yield a stack for each chained or grouped exception, with the innermost frame first."""
    yielded: list[dict[str, Any]] = []
    for link in (failure, *failure.chain, *failure.members):
        if link.frames:
            frames = [{"location": _at(frame, root)} for frame in _shown(link.frames)[::-1]]
            text = f"{link.type}: {link.message}" if link.message else link.type
            stack = {"message": {"text": _text(text)}, "frames": frames}
            if stack not in yielded:  # the schema requires unique stacks
                yielded.append(stack)
                yield stack


def _flow(failure: Failure, root: pathlib.Path) -> list[dict[str, Any]]:
    """Return the calls from the check to the failure as the steps of a SARIF code flow."""
    steps = []
    for frame in _shown(failure.frames):
        location = _at(frame, root)
        name = location.pop("logicalLocations")[0]["fullyQualifiedName"]
        steps.append({"location": {**location, "message": {"text": name}}})
    return steps


def _shown(frames: Sequence[Frame]) -> list[Frame]:
    frames, half = without_callers(frames), MAX_FRAMES // 2
    return list(frames) if len(frames) <= MAX_FRAMES else [*frames[:half], *frames[-half:]]


def _location(entry: CrashEntry, finding: Finding, at: int, root: pathlib.Path) -> dict[str, Any]:
    """Return where a result is shown. Code scanning shows only files of the repository."""
    where = finding.location
    is_outside = where is None or where.is_built_in
    if is_outside and (found := _at_settings(entry, root) or _at_subject(entry, root)):
        return found
    if where is None:
        return _at_input(entry, at)
    return _at_line(where.file, where.line, f"{where.module}.{where.function}")


def _at_settings(entry: CrashEntry, root: pathlib.Path) -> dict[str, Any] | None:
    """Return the table of the crash's server or cluster in pyproject.toml, if it has one."""
    kind, _, name = entry.crash.package.partition(" ")
    table, project = f"[tool.fuzzfarm.{kind}s.{name}]", user_code.project_root()
    file = (project if project.is_relative_to(root) else root) / "pyproject.toml"
    with contextlib.suppress(OSError, ValueError):
        lines = [line.partition("#")[0].strip() for line in bounded_files.text(file).split("\n")]
        artifact = {"uri": _quoted(str(file.relative_to(root))), "uriBaseId": "SRCROOT"}
        region = {"startLine": lines.index(table) + 1}
        return {"physicalLocation": {"artifactLocation": artifact, "region": region}}
    return None


def _at_subject(entry: CrashEntry, root: pathlib.Path) -> dict[str, Any] | None:
    """Return the definition of the project's code that gave a built-in check a wrong answer."""
    selection = entry.crash.example.selection
    if not patterns.is_code(selection):
        return None
    code, options = user_code.split_options(patterns.parse(selection).argument)
    name, _, function = code.partition(":")
    module = locating.find(name, locating.search_folders(options.get("in", ())))
    if module is None or module.file is None or not module.file.is_relative_to(root):
        return None
    tree, wanted = locating.syntax_of(module), function.rpartition(".")[2]
    nodes = ast.walk(tree) if tree else ()
    kinds = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef
    lines = (node.lineno for node in nodes if isinstance(node, kinds) and node.name == wanted)
    return _at_line(module.file.relative_to(root).as_posix(), next(lines, 1), f"{name}.{function}")


def _at(frame: Frame, root: pathlib.Path) -> dict[str, Any]:
    return _at_line(path_of(frame, root), frame.line, f"{frame.module}.{frame.function}")


def _at_line(path: str, line: int, function: str) -> dict[str, Any]:
    return {
        "physicalLocation": {
            "artifactLocation": {"uri": _quoted(path), "uriBaseId": "SRCROOT"},
            "region": {"startLine": max(line, 1)},
        },
        "logicalLocations": [{"fullyQualifiedName": _text(function), "kind": "function"}],
    }


def _at_input(entry: CrashEntry, at: int) -> dict[str, Any]:
    """Return the input file as the location of a crash without a stack; GitHub requires one."""
    region = {"startLine": 1}
    return {"physicalLocation": {"artifactLocation": _input_location(entry, at), "region": region}}


def _input_location(entry: CrashEntry, at: int) -> dict[str, Any]:
    return {"uri": f"crashes/{entry.crash.id}/input", "uriBaseId": "HOME", "index": at}


def _artifact(entry: CrashEntry) -> dict[str, Any]:
    example = entry.crash.example
    artifact: dict[str, Any] = {
        "location": {"uri": f"crashes/{entry.crash.id}/input", "uriBaseId": "HOME"},
        "roles": ["attachment"],
        "length": example.size_bytes,
        "mimeType": "application/octet-stream",
        "hashes": {"sha-256": example.sha256},
    }
    if example.size_bytes <= MAX_INPUT and not example.has_secret:
        artifact["contents"] = {"binary": base64.b64encode(example.file).decode("ascii")}
    return artifact


def _text(text: str) -> str:
    """Return the text masked, escaped for terminals and web pages, and cut to `MAX_TEXT`."""
    shown = safe(published(text), keep="\n").replace("](", "] (")  # prevents Markdown links
    return shown if len(shown) <= MAX_TEXT else f"{shown[: MAX_TEXT - 1]}…"


def _quoted(path: str) -> str:
    try:
        data = path.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:  # a lone surrogate in a damaged name
        data = path.encode("utf-8", "backslashreplace")
    return urllib.parse.quote(data, safe="/._-~")


def _uri(text: str) -> str:
    return urllib.parse.quote(
        text.encode("utf-8", "backslashreplace"), safe="/:?#[]@!$&'()*+,;=%._-~"
    )


def _moment(time_s: float) -> str:
    try:
        return f"{datetime.datetime.fromtimestamp(time_s, datetime.UTC):%Y-%m-%dT%H:%M:%SZ}"
    except (ValueError, OverflowError, OSError):  # the stored time may be out of range
        return ""
