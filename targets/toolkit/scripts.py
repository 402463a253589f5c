"""The Python code that shows a failure: a session to paste, and the body of a regression test.

Both may use the folder `tmp_path`. A test may also use `pytest.raises` and `pytest.fail`, and
`monkeypatch` if its script is recorded. The farm adds the fixtures, and imports the modules of the
standard library whose attributes a script uses.
"""

from __future__ import annotations

import ast
import builtins
import dataclasses
import re
import sys
import textwrap
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Hang
from fuzzfarm.targets.toolkit.source_lines import SourceLine

ALIAS: Final = "fuzzed_"
"""The prefix that keeps the name of the code under test apart from the other names of a script."""
SET_UP: Final = "session_set_up"
"""The key in a subject's settings for the statements with which each of its sessions begins."""
UNLESS_REJECTED: Final = "unless_rejected()"
"""The context manager that a test defines to accept deliberate exceptions."""
_IMPORTED_AS: Final = re.compile(rf" as {ALIAS}(\w+)")
_SEEN_BY_PYTEST: Final = ("test", "Test", "pytest", "setup", "teardown", "tmp_path", "monkeypatch")
PATIENCE_S: Final = 10
"""The seconds after which the test of a hang fails."""
SUSPICIOUS_SIZE: Final = 10
"""The size below which a slow call may as well be an endless one."""
MOST_QUOTED: Final = 40
"""The number of characters by which a test recognizes the message of an exception."""
_FIRST_VALUE: Final = re.compile(r"\bb?['\"]|['\"\d]")
_NO_ANSWER: Final = "(no answer)"


class Step(NamedTuple):
    """One statement of a session, with what an interactive interpreter prints for it."""

    code: str
    outcome: str = ""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Script:
    """The source code for one failure. Unused imports and definitions are left out of each part."""

    imports: Sequence[str]
    """The import statements, each with one name."""
    definitions: Sequence[str] = ()
    """The helper functions, classes and constants. One that has an import is only for the test."""
    session: Sequence[Step]
    """The statements that show the failure. The last one gives the wrong outcome."""
    test: Sequence[str]
    """The statements of a test that fails now, and passes after any correct fix."""
    is_recorded: bool = False
    """Whether the session has its outcomes, because running it would hang or need a virtual clock.

    Otherwise the farm runs the session for its outcomes, and drops a test that does not fail.
    """
    line: SourceLine | None = None
    """The line that has ended the last call of a recorded session."""


@dataclasses.dataclass(frozen=True, slots=True)
class Setting:
    """The code that precedes the calls of a script."""

    imports: Sequence[str]
    statements: Sequence[str] = ()
    definitions: Sequence[str] = ()
    rejecting: str = ""
    """The context manager that swallows the deliberate exceptions. See `kit.spelling.rejecting`."""

    def extended(
        self,
        imports: Iterable[str] = (),
        statements: Iterable[str] = (),
        definitions: Iterable[str] = (),
    ) -> Setting:
        """Return the setting with further code."""
        return Setting(
            (*self.imports, *imports),
            (*self.statements, *statements),
            (*self.definitions, *definitions),
            self.rejecting,
        )

    def script(self, calls: Sequence[str], test: Sequence[str]) -> Script:
        """Return a script whose session ends with `calls`, and whose test ends with `test`."""
        return Script(
            imports=self.imports,
            definitions=self.definitions,
            session=[Step(code) for code in (*self.statements, *calls)],
            test=[*self.statements, *test],
        )


def asserting(
    setting: Setting,
    results: Mapping[str, str],
    assertion: str,
    *,
    may_reject: bool = False,
    shown: Sequence[str] = (),
) -> Script:
    """Return the script for a wrong answer. `results` has a call for each name in `assertion`.

    With `may_reject`, a fix that raises an exception passes the test too. `shown` has the calls
    for the session, if they differ from those in `results`.
    """
    calls = [f"{name} = {call}" for name, call in results.items()]
    if may_reject:
        calls = ["try:", *indented(calls), "except Exception:  # a rejection is fine", "    return"]
    return setting.script(shown or [*results.values()], [*calls, f"assert {assertion}"])


def raising(setting: Setting, call: str, error: BaseException, *, may_reject: bool) -> Script:
    """Return the script for a call that raises `error` by accident, hangs or runs out of memory.

    With `may_reject`, a fix that raises another error passes the test too.
    """
    if isinstance(error, Hang):
        return _in_time(setting, call, may_reject=may_reject)
    if isinstance(error, MemoryError):
        return _in_memory(setting, call)
    test = [call]
    if may_reject:
        words = _FIRST_VALUE.split(str(error), maxsplit=1)[0][:MOST_QUOTED]
        accident = literal(f"{type(error).__name__}: {words}".rstrip(": "))
        test = [
            "try:",
            *indented([call]),
            "except Exception as error:  # a deliberate rejection is fine",
            f'    assert {accident} not in f"{{type(error).__name__}}: {{error}}"',
        ]
    return setting.script([call], test)


def _in_time(setting: Setting, call: str, *, may_reject: bool) -> Script:
    handler = []
    if may_reject:
        handler = ["except Exception:  # a rejection is fine", "    pass"]
    test = _with_alarm(call, handler, PATIENCE_S)
    return recorded(_importing(setting, "signal").script([call], test), _NO_ANSWER)


def _with_alarm(statement: str, handler: Sequence[str], seconds: int) -> list[str]:
    return [
        'usual = signal.signal(signal.SIGALRM, lambda *_: pytest.fail("the call hangs"))',
        f"signal.alarm({seconds})",
        "try:",
        *indented([statement]),
        *handler,
        "finally:",
        "    signal.alarm(0)",
        "    signal.signal(signal.SIGALRM, usual)",
    ]


def _in_memory(setting: Setting, call: str) -> Script:
    test = [
        "limits = resource.getrlimit(resource.RLIMIT_AS)",
        'pages = int(pathlib.Path("/proc/self/statm").read_text().split()[0])',
        "in_use = pages * resource.getpagesize()",
        "resource.setrlimit(resource.RLIMIT_AS, (in_use + 2**29, limits[1]))",
        "try:",
        *indented([call]),
        "except Exception as error:  # a deliberate rejection is fine",
        "    assert not isinstance(error, MemoryError)",
        "finally:",
        "    resource.setrlimit(resource.RLIMIT_AS, limits)",
    ]
    return recorded(_importing(setting, "pathlib", "resource").script([call], test), "MemoryError")


def linear(setting: Setting, call: str, small: int, large: int) -> Script:
    """Return the script for time that grows too fast. `call` has the variable `size`."""
    seconds = [
        "def seconds(size):",
        "    start = time.process_time()",
        "    with contextlib.suppress(Exception):  # a rejection is fine",
        *indented(indented([call])),
        "    return time.process_time() - start",
    ]
    timed = _importing(setting, "contextlib", "signal", "time")
    timed = dataclasses.replace(timed, definitions=(*setting.definitions, "\n".join(seconds)))
    factor = large / small
    assertion = f"assert seconds({large}) < {2 * factor:g} * seconds({small}) + 0.01"
    test = [assertion]
    if small < SUSPICIOUS_SIZE:
        test = _with_alarm(assertion, (), 3 * PATIENCE_S)
    script = timed.script([f"seconds({large}) / seconds({small})"], test)
    return recorded(script, f"(far more than {factor:g})")


def small_peak(setting: Setting, call: str, most_bytes: int) -> Script:
    """Return the script for a call that allocates more than `most_bytes` at once."""
    measured = [
        "tracemalloc.start()",
        "\n".join(
            ["with contextlib.suppress(Exception):  # a rejection is fine", *indented([call])]
        ),
        "_, peak_bytes = tracemalloc.get_traced_memory()",
        "tracemalloc.stop()",
    ]
    test = [*measured, f"assert peak_bytes < {most_bytes:_}"]
    return _importing(setting, "contextlib", "tracemalloc").script([*measured, "peak_bytes"], test)


def recorded(script: Script, outcome: str) -> Script:
    """Return a script that the farm does not run, with the outcome of its last statement."""
    *earlier, last = script.session
    return dataclasses.replace(
        script, session=[*earlier, Step(last.code, outcome)], is_recorded=True
    )


def block(header: str, *body: str) -> str:
    """Return a compound statement."""
    return "\n".join([header, *indented(body)])


def without_aliases(sources: Sequence[str]) -> list[str]:
    """Give the code under test its own name, unless that means something else here or to pytest.

    >>> without_aliases(["from box import digest as fuzzed_digest", "fuzzed_digest('1')"])
    ['from box import digest', "digest('1')"]
    """
    aliased = _IMPORTED_AS.findall("\n".join(sources))
    if not aliased:
        return [*sources]
    taken = {*vars(builtins), *names_in(sources), *bound_in(sources)}
    plain = [*sources]
    for name in aliased:
        if name not in taken and not name.startswith(_SEEN_BY_PYTEST):
            alias = re.compile(rf"\b{ALIAS}{name}\b")
            plain = [
                alias.sub(name, text).replace(f" {name} as {name}", f" {name}") for text in plain
            ]
    return plain


def names_in(sources: Iterable[str]) -> set[str]:
    """Return the variables that some statements read or write."""
    return {node.id for node in _nodes(sources) if isinstance(node, ast.Name)}


def bound_in(sources: Iterable[str]) -> set[str]:
    """Return the names that some statements define, in any scope."""
    names = set()
    for node in _nodes(sources):
        match node:
            case ast.Name(ctx=ast.Store()):
                names.add(node.id)
            case ast.alias():
                names.add(node.asname or node.name.partition(".")[0])
            case ast.arg():
                names.add(node.arg)
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                names.add(node.name)
    return names


def standard_modules(sources: Sequence[str]) -> list[str]:
    """Return the modules of the standard library that some statements use without importing."""
    owners = (node.value for node in _nodes(sources) if isinstance(node, ast.Attribute))
    names = {owner.id for owner in owners if isinstance(owner, ast.Name)}
    return sorted((names & sys.stdlib_module_names) - bound_in(sources))


def _nodes(sources: Iterable[str]) -> Iterator[ast.AST]:
    return (node for source in sources for node in ast.walk(ast.parse(source)))


def indented(statements: Sequence[str]) -> list[str]:
    """Return statements, which may have several lines each, as the body of a block."""
    return [textwrap.indent(statement, "    ") for statement in statements]


def _importing(setting: Setting, *modules: str) -> Setting:
    imports = (*setting.imports, *(f"import {module}" for module in modules))
    return dataclasses.replace(setting, imports=imports)
