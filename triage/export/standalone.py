"""Exports a crash as one test file that needs the subject and pytest, but not fuzzfarm.

The test fails until the bug is fixed. Unless the crash has a short test, the file contains the code
of fuzzfarm and of the user's target that the check and the adapter depend on.
"""

from __future__ import annotations

import dataclasses
import functools
import importlib.metadata
import importlib.resources
import os
import pathlib
import pprint
import re
import shlex
import textwrap
from collections.abc import Iterable, Iterator

from fuzzfarm.harness.crashes import stored_contracts
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.lifecycle import is_local
from fuzzfarm.harness.engines.source_digest import is_released
from fuzzfarm.harness.failures.frames import is_event_loop
from fuzzfarm.harness.failures.origin import links
from fuzzfarm.harness.output.presentation import layout as text_layout
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery import descriptions
from fuzzfarm.targets.discovery.registry import DESCRIPTIONS, FARM, Registry
from fuzzfarm.targets.discovery.requirements import PROGRAM
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.toolkit import claims, contracts, input_sequences, notes
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.triage.export import (
    function_calls,
    isolated,
    layout,
    printable,
    properties,
    requirements,
    servers,
    short_tests,
)
from fuzzfarm.triage.export.cases import ExportCase, case_of
from fuzzfarm.triage.export.closure import Closure, ClosureCache
from fuzzfarm.triage.export.dependencies import below
from fuzzfarm.triage.export.literals import as_docstring, in_docstring, is_packed, of_bytes
from fuzzfarm.triage.export.statements import Import

_METER = "fuzzfarm.targets.toolkit.resource"
_ASYNC = re.compile(r"async|await|aio|coroutine", re.IGNORECASE)
_MACHINERY = (
    "contextlib",
    "importlib.abc",
    "importlib.machinery",
    "linecache",
    "os",
    "sys",
    "tempfile",
)
"""The modules that the importer in `embedded.py.txt` needs."""


def pytest_file(
    crash: Crash,
    registry: Registry,
    library: ClosureCache | None = None,
    home: Home | None = None,
) -> str:
    """Return the source of a test file for `crash`, whose target is in `registry`.

    Calls with the same `library` share the analysis of common code. `home` has the environments of
    pinned versions. Raise FarmError if the target, check or subject does not exist, or if their
    code cannot be copied into one file.
    """
    if described := os.environ.get(DESCRIPTIONS):
        return descriptions.recorded_test(pathlib.Path(described), crash.id)
    return source_of(case_of(crash, registry, home), library)


def source_of(case: ExportCase, library: ClosureCache | None = None) -> str:
    """Return the source of the test file for a case, like `pytest_file`."""
    if case.is_of_suite:
        return _of_suite(case)
    if case.short is not None:
        source = published(short_tests.source_of(case.crash, case.short, case.subject, case.test))
        _require_python(case.crash, source, source)
        return printable.python(source)
    wanted = tuple(map(_start, case.references))
    closure = (library or ClosureCache()).closure(_roots(case), wanted)
    if case.call and not case.is_isolated:
        parts = [_docstring(case, closure), *case.call.top, _function(case, case.call.body)]
        _require_python(case.crash, source := published(_joined(parts)), source)
        return printable.python(source)
    return _with_copied_code(case, closure)


def _of_suite(case: ExportCase) -> str:
    """Return a test file that calls the user's own Hypothesis tests."""
    crash = case.crash
    tests = ", ".join(dict.fromkeys(example.log.report.test for example in case.examples))
    paragraphs = (
        crash.title,
        f"{crash.id}, found by fuzzing {tests}.",
        f"To replay it with fuzzfarm: {crash.replay}",
    )
    parts = properties.suite_parts(crash, case.check, case.examples)
    source = printable.python(published(_joined([as_docstring(paragraphs), *parts])))
    _require_python(crash, source, source)
    return source


def _with_copied_code(case: ExportCase, closure: Closure) -> str:
    """Return a test file that includes the code of the closure."""
    crash = case.crash
    *before, last = input_sequences.split(claims.decode(crash.data)[0])
    constants = (
        {} if case.examples or (case.call and not case.detector) else {"DATA": of_bytes(last)}
    )
    if before:
        constants["BEFORE"] = "[\n" + "".join(f"    {one!r},\n" for one in before) + "]"
    modules = ["base64", "zlib"] if any(map(is_packed, constants.values())) else []
    modules += ["contextlib"] if before else []
    if case.server:
        constants["SERVER"] = servers.record(case.server)
        modules.append("os")
    search = ""
    if case.subject.of_target:
        constants["SUBJECT"] = _subject_settings(case)
        search = function_calls.search_path(case.subject.described)
    if case.is_isolated:
        modules += isolated.modules(crash.kind)
    awaits = _may_be_asynchronous(case, closure)
    modules += isolated.AWAITED_MODULES if awaits else []
    reserved = frozenset({*constants, *modules, *isolated.NAMES, *isolated.AWAITED_NAMES * awaits})
    reserved |= {"folders", "root"} if search else set()
    metered = any(module.name == _METER for module in closure.modules)
    # The resource meter identifies code by module name, so the modules must stay separate.
    plain = None if metered else layout.flat(closure, reserved)
    others = requirements.other_packages(case, closure)
    modules += ["pytest"] if others else []
    imports = [Import(name, None, name.partition(".")[0]) for name in modules]
    if plain is None:
        imports += [Import(name, None, name.partition(".")[0]) for name in _MACHINERY]
        code = [_template("embedded.py.txt"), layout.embedded(closure)]
    else:
        entries = [*_entries(case, closure)]
        if search:  # a kit is in the project too
            search += f"\n\n{layout.import_lines(entries)}"
        imports += [*plain[0], *(() if search else entries)]
        code = [plain[1]] if plain[1] else []
    calls = _calls(case, flat=plain is not None, metered=metered)
    calls = dataclasses.replace(calls, awaits=awaits)
    own = [
        _docstring(case, closure),
        *([layout.import_lines(imports)] if imports else []),
        *filter(None, [search]),
        *(f"{name} = {value}" for name, value in constants.items()),
        *(isolated.AWAITED if awaits else ()),
        *_test(
            case,
            properties.calls_of_check(case, closure, calls) if case.examples else calls,
            others,
        ),
    ]
    last_part = ['if __name__ == "__main__":\n    main()'] if case.is_isolated else []
    source = _joined([*own, *code, *last_part])
    _require_python(crash, source, _joined([*own, *last_part]), *code)
    if (shown := published(source)) != source:  # the copied code contains a secret
        _require_python(crash, shown, shown)
    return printable.python(shown)


def _subject_settings(case: ExportCase) -> str:
    """Return the source of the argument for the adapter of the user's code, without local paths."""
    settings = case.subject.described.settings if case.subject.described else {}
    contract = Contract.of(settings).before(stored_contracts.of_crash(case.crash))
    settings = {**settings, contracts.SETTING: contract.to_record()}
    settings = contracts.with_declarations(settings, claims.decode(case.crash.data)[1])
    keys: tuple[str, ...] = ("module", "qualname", "own", "allow", "only-allow", "django")
    keys += (contracts.SETTING, contracts.METHOD_NAMES)
    return pprint.pformat({key: settings[key] for key in keys if settings.get(key)}, width=90)


def file_name(crash: Crash) -> str:
    """Return a name for the crash's test file that pytest collects."""
    return f"test_{crash.id.replace('-', '_')}.py"


def _roots(case: ExportCase) -> tuple[str, ...]:
    """Return the packages whose code is copied: fuzzfarm, and the target's top-level package.

    If the subject's modules are elsewhere in that package, only the target's own module is copied.
    """
    # The launcher runs one of its own files as a program, and the kit loads modules by their names.
    if case.starts_server or case.subject.of_target:
        return ()
    module = case.found.module
    top = module.partition(".")[0]
    outside = [name for name in case.subject.instrument if not below(name, module) and top != FARM]
    shared = any(name.partition(".")[0] == top for name in outside)
    return (FARM, module if shared else top)


def _start(reference: str) -> tuple[str, str]:
    """Return the module and the first name of a `module:name.attribute` reference."""
    module, _, path = reference.partition(":")
    return module, path.partition(".")[0]


def _may_be_asynchronous(case: ExportCase, closure: Closure) -> bool:
    """Return whether the check or the adapter may return an awaitable. Neither is imported here."""
    if case.found.built_in:
        return False
    frames = (frame for link in links(case.crash.example.failure) for frame in link.frames)
    if any(is_event_loop(frame) or frame.module.startswith("asyncio.") for frame in frames):
        return True
    if not all(closure.embeds(_start(one)[0]) for one in (case.function, case.subject.adapter)):
        return True
    users = (module for module in closure.modules if not below(module.name, FARM))
    pieces = (piece for module in users for piece in module.pieces)
    return any(_ASYNC.search(piece.text) for piece in pieces)


def _entries(case: ExportCase, closure: Closure) -> Iterator[Import]:
    """Yield the imports of the check and the adapter, if their code is not copied."""
    for reference in case.references:
        module, name = _start(reference)
        if not closure.embeds(module):
            yield Import(module, name, name)


def _calls(case: ExportCase, *, flat: bool, metered: bool) -> isolated.AdapterCalls:
    """Return the source fragments with which the test calls the adapter and the check."""
    references = case.references
    check, adapter = (it.partition(":")[2] for it in (case.function, case.subject.adapter))
    check = "lambda _: subject()" if case.call else check
    if case.detector:
        check = f"detecting({check}, {(case.detector,)!r}, {case.roots!r})"
    made = f"{adapter}({case.pattern.argument!r})" if case.subject.argument else f"{adapter}()"
    if case.server:
        made = f"{adapter}(SERVER)"
    if case.subject.of_target:
        made = f"{adapter}(SUBJECT)"
    if case.harness:
        arguments = "".join(f", {word!r}" for word in case.arguments)
        made = f"{adapter}({case.harness!r}, __file__{arguments})"
    calls = isolated.AdapterCalls((), made, check, behind=case.is_row)
    if case.starts_server:  # the subject has to outlive the check, for a delayed failure
        run = calls.run("subject")
        calls = dataclasses.replace(calls, behind=True, statement=f"{run}\nsettle(waits=True)")
    if case.server and case.server.app:  # its threads could otherwise keep pytest from exiting
        run = textwrap.indent(calls.run("subject"), "    ")
        closing = f"try:\n{run}\nfinally:\n    subject.close()"
        calls = dataclasses.replace(calls, behind=True, statement=closing)
    if case.call:
        statement = f"{check}(DATA)" if case.detector else "subject()"
        calls = isolated.AdapterCalls((), "prepare()", check, statement=statement)
    if flat:
        return calls
    wanted = [Import(module, name, name) for module, name in map(_start, references)]
    imports = layout.import_lines(wanted).split("\n")
    if metered:
        imports = [
            f"import {_METER}",
            *imports,
            "",
            f"{_METER}.every = 1  # measure every execution",
        ]
    return dataclasses.replace(calls, imports=tuple(imports))


def _test(case: ExportCase, calls: isolated.AdapterCalls, others: Iterable[str]) -> list[str]:
    """Return the test function and its helpers. The test skips if one of `others` is missing."""
    first = [f'pytest.importorskip("{name}")' for name in others]
    if case.is_isolated:
        test, *rest = isolated.source(case.crash, case.check, calls)
    else:
        subject = calls.call(calls.subject)
        made = f"subject = {subject}\n" if calls.behind else ""
        call = made + calls.run("subject" if calls.behind else subject)
        if calls.imports:
            inside = textwrap.indent("\n".join([*calls.imports, "", call]), "    ")
            call = f"with embedded():\n{inside}"
        test = call
        rest = []
    prepare = [case.call.deferred()] if case.call else []
    return [*prepare, _function(case, "\n".join([*first, test])), *rest]


def _function(case: ExportCase, body: str) -> str:
    head = f'def {case.test}() -> None:\n    """{_title(case.crash)}"""'
    return f"{head}\n{textwrap.indent(body, '    ')}"


def _title(crash: Crash) -> str:
    return in_docstring(textwrap.shorten(crash.title, 84, placeholder=" …"))


def _docstring(case: ExportCase, closure: Closure) -> str:
    crash = case.crash
    subject = case.subject
    origin = (
        f"target {case.found.name}, check {case.pattern.check} ({case.check.summary}), subject "
        f"{case.pattern.subject} ({subject.summary})"
    )
    values = notes.split(crash.example.failure.text)[0] if case.harness else []
    paragraphs = [
        crash.title,
        f"{crash.id}, found by fuzzing: {subject.summary if subject.described else origin}.",
        *values[: text_layout.BRIEF.steps],
        " ".join(_history(crash)),
        _promise(case, closure),
        *_requirements(case, closure),
        _further_needs(case),
        f"To replay it with fuzzfarm: {crash.replay}",
    ]
    return as_docstring(paragraphs)


def _requirements(case: ExportCase, closure: Closure) -> Iterator[str]:
    """Yield what to install. On an index, a local package's name may be a stranger's."""
    released = []
    local = []
    for text in requirements.needed(case, closure):
        name = requirements.name_in(text)
        if name == requirements.canonical(case.subject.package or ""):
            is_on_index = not is_local(case.crash.example.source)
        else:
            is_on_index = is_released(name)
        if is_on_index:
            released.append(text)
        else:
            local.append(name)
    yield f"Requirements: pip install {shlex.join(released)}{_programs(case)}"
    if local:
        yield f"It also needs {', '.join(local)}, installed from source."


def _programs(case: ExportCase) -> str:
    names = [
        text.removeprefix(PROGRAM)
        for text in requirements.of_check_and_subject(case)
        if text.startswith(PROGRAM)
    ]
    return f", and on PATH: {', '.join(names)}" if names else ""


def _further_needs(case: ExportCase) -> str:
    """Return the sentences about the server that the test talks to, or about fuzzfarm."""
    if case.subject.of_target:
        return "It also needs fuzzfarm, because these calls have no short form."
    if case.server:
        return servers.needs(case.server)
    is_address = case.subject.argument == "HOST:PORT"
    return f"It also needs a running server at {case.pattern.argument}." if is_address else ""


def _history(crash: Crash) -> Iterator[str]:
    if crash.versions:
        yield f"Seen in {crash.package} {', '.join(crash.versions)}."
    for searched, found in crash.bisections.items():
        if found.first_bad is not None:
            yield f"It first appeared in {found.first_bad} ({searched})."
        if found.first_fixed is not None:
            yield f"It was fixed in {found.first_fixed} ({searched})."
    if crash.example.reproduced:
        yield f"It failed in {crash.example.reproduced} replays."


def _promise(case: ExportCase, closure: Closure) -> str:
    promise = isolated.promise(case.crash)
    prefixes = case.subject.instrument if case.subject.package is None else ()
    if any(below(module.name, own) for own in prefixes for module in closure.modules):
        promise += " The subject is not from a package, so a snapshot of its code is copied below."
    return promise


def _template(name: str) -> str:
    folder = importlib.resources.files("fuzzfarm.triage.export") / "templates"
    return (folder / name).read_text(encoding="utf-8").strip("\n")


def _joined(parts: list[str]) -> str:
    airy = ("def ", "class ", "@", "if __name__", "# From")
    text = parts[0]
    before = ""
    for part in ["from __future__ import annotations", *parts[1:]]:
        near = not part.startswith(airy) and not before.startswith(airy)
        text += ("\n\n" if near else "\n\n\n") + part
        before = part
    return text + "\n"


def _require_python(crash: Crash, source: str, *parts: str) -> None:
    """Raise FarmError unless `source` compiles.

    The `parts` of the file are compiled first, and cached, because other test files share them.
    """
    if all(map(_compiles, parts)):
        return
    try:
        compile(source, file_name(crash), "exec")
    except (SyntaxError, ValueError) as error:
        raise FarmError(
            f"{crash.id} cannot be exported as a test: its code does not compile as one "
            f"file: {error}"
        ) from error


@functools.lru_cache(maxsize=512)
def _compiles(source: str) -> bool:
    try:
        compile(source, "part", "exec")
    except (SyntaxError, ValueError):
        return False
    return True
