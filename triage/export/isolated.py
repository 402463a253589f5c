"""Generates tests that run in a subprocess with limits, for crashes that would stop pytest."""

from __future__ import annotations

import dataclasses
import math
import textwrap
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.compiled_calls import is_fatal
from fuzzfarm.harness.failures.frames import compiled_call
from fuzzfarm.targets.toolkit.kinds import Check

_ENDING: Final = frozenset({"SystemExit", "KeyboardInterrupt", "GeneratorExit"})
"""Exceptions that would end pytest."""
_PROMISE: Final = {
    "death": "The test fails as long as the process crashes; an exception counts as a "
    "different bug.",
    "hang": "The test fails as long as the input hangs; an exception counts as a different bug.",
    "memory": "The test fails as long as memory runs out; an exception counts as a different bug.",
}
MODULES: Final = ["faulthandler", "os", "resource", "subprocess", "sys"]
NAMES: Final = frozenset(
    {"PASSED", "OTHER", "Hang", "main", "stop", "subject", "signal", "time", "traceback", "pathlib"}
)
"""The names that the generated test defines, and that copied code therefore must not define."""
GRACE_S: Final = 60
"""Wall-clock seconds added to five times the check's CPU limit, to allow for a busy machine."""


@dataclasses.dataclass(frozen=True, slots=True)
class AdapterCalls:
    """The source fragments with which a test calls the adapter (`subject`) and the check."""

    imports: tuple[str, ...]
    """The lines to run first; empty if all code is in the test file's own namespace."""
    subject: str
    check: str
    behind: bool = False
    """Whether the inputs of `BEFORE` have to run first."""
    awaits: bool = False
    """Whether the check or the adapter may be asynchronous (see `AWAITED`)."""
    statement: str = ""
    """The statement to run instead of the check, if there is one."""

    def call(self, expression: str) -> str:
        """Return an expression for the result of a call, which is awaited if necessary."""
        return f"awaited({expression})" if self.awaits else expression

    def run(self, subject: str) -> str:
        """Return the statements that run the check on `DATA`, with `subject` as its subject."""
        if self.statement:
            return self.statement
        last = self.call(f"{self.check}(DATA, {subject})")
        first = self.call(f"{self.check}(data, {subject})")
        return f"{_BEFORE.format(call=first)}\n{last}" if self.behind else last


def is_wanted(crash: Crash) -> bool:
    """Return whether the crash would end or block pytest itself."""
    return crash.kind in ("death", "hang", "memory") or crash.example.failure.type in _ENDING


def tries_debug_allocator(crash: Crash) -> bool:
    """Return whether the test runs a second time, because the crash is a fault in an extension."""
    failure = crash.example.failure
    return is_fatal(failure) and compiled_call(failure, crash.example.own) is not None


def promise(crash: Crash) -> str:
    """Return the sentence for the test's docstring that states when the test fails."""
    return _PROMISE.get(crash.kind, "The test fails as long as the check fails on this input.")


def modules(kind: str) -> list[str]:
    """Return the modules that the test for this kind of crash imports."""
    more = {"hang": ["signal", "time", "traceback"], "memory": ["pathlib", "signal", "traceback"]}
    return [*MODULES, *more.get(kind, ["traceback"] if kind == "death" else [])]


def source(crash: Crash, check: Check, calls: AdapterCalls) -> list[str]:
    """Return the body of the test, followed by the top-level statements that it needs."""
    kind = crash.kind
    other = kind in _CAUGHT
    limit_s = math.ceil(5 * check.timeout_s) + GRACE_S
    expected = "in (PASSED, OTHER)" if other else "== PASSED"
    codes = "PASSED, OTHER = 42, 43" if other else "PASSED = 42"
    hang = [_HANG.format(timeout_s=check.timeout_s)] if kind == "hang" else []
    body = _BODY.format(limit_s=limit_s, expected=expected, inherited="os.environ")
    if tries_debug_allocator(crash):
        body = _BODY.format(limit_s=limit_s, expected=expected, inherited="variables")
        body = _WITH_EACH_ALLOCATOR + textwrap.indent(body, "    ")
    return [
        body,
        f"{codes}  # exit codes; the subject itself may exit with 0",
        *hang,
        _main(kind, check, calls),
    ]


def _main(kind: str, check: Check, calls: AdapterCalls) -> str:
    call = calls.run("subject")
    if kind in _CAUGHT:
        first, caught = _CAUGHT[kind]
        call = textwrap.indent(call, "    ")
        call = f"try:\n{call}\n{first}{_OTHER.format(caught=caught)}"
    lines = [*calls.imports, f"subject = {calls.call(calls.subject)}"]
    if calls.imports:
        lines.insert(len(calls.imports), "")
    if kind in _LIMIT:
        lines.append(_LIMIT[kind].format(timeout_s=check.timeout_s, memory_mib=check.memory_mib))
    body = "\n".join([*lines, call])
    if calls.imports:
        body = "with embedded():\n" + textwrap.indent(body, "    ")
    head = "faulthandler.enable()\nresource.setrlimit(resource.RLIMIT_CORE, (0, 0))\n"
    whole = textwrap.indent(f"{head}{body}\nos._exit(PASSED)", "    ")
    return (
        f'def main() -> None:\n    """Run the failing input, in a process of its own."""\n{whole}'
    )


AWAITED_MODULES: Final = ["asyncio", "inspect"]
AWAITED_NAMES: Final = ["LOOP", "awaited"]
AWAITED: Final = (
    "LOOP = asyncio.new_event_loop()",
    '''\
def awaited(result):
    """Return a result, awaited if necessary. The adapter and the check share one event loop."""
    return LOOP.run_until_complete(result) if inspect.isawaitable(result) else result''',
)
"""The top-level statements of a test whose check or adapter may be asynchronous."""
_BEFORE: Final = """\
for data in BEFORE:
    with contextlib.suppress(Exception):
        {call}"""
_WITH_EACH_ALLOCATOR: Final = """\
# A use of freed memory may go unnoticed, unless the debug allocator overwrites it.
for variables in (os.environ, {**os.environ, "PYTHONMALLOC": "debug"}):
"""
_BODY: Final = """\
done = subprocess.run(
    [sys.executable, __file__],
    stdin=subprocess.DEVNULL,
    capture_output=True,
    text=True,
    errors="backslashreplace",
    timeout={limit_s},
    env={{**{inherited}, "PYTHONPATH": os.pathsep.join(path for path in sys.path if path)}},
    check=False,
)
output = f"exited with code {{done.returncode}}\\n{{done.stdout}}\\n{{done.stderr}}"
assert done.returncode {expected}, output"""
_OTHER: Final = """\
except {caught}:
    traceback.print_exc()
    os._exit(OTHER)"""
_CAUGHT: Final[dict[str, tuple[str, str]]] = {
    "death": ("", "BaseException"),  # includes the panic of a Rust extension
    "hang": ("", "Exception"),
    "memory": ("except MemoryError:\n    raise\n", "Exception"),
}
"""For each kind of crash: extra `except` clauses, and the exceptions that count as another bug."""
_LIMIT: Final = {
    "hang": """\
signal.signal(signal.SIGVTALRM, stop)
signal.setitimer(signal.ITIMER_VIRTUAL, {timeout_s}, 1.0)
# Native code may never handle the signal, so the kernel enforces a CPU limit too.
cpu_s = int(time.process_time() + {timeout_s}) + 3
resource.setrlimit(resource.RLIMIT_CPU, (cpu_s, cpu_s))""",
    "memory": """\
if sys.platform == "linux":
    pages = int(pathlib.Path("/proc/self/statm").read_text().split()[0])
    limit = pages * resource.getpagesize() + {memory_mib} * 2**20
    resource.setrlimit(resource.RLIMIT_AS, (limit, limit))
else:  # macOS may ignore that limit, and reports resident memory in bytes
    limit = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss + {memory_mib} * 2**20

    def look(*_: object) -> None:
        if resource.getrusage(resource.RUSAGE_SELF).ru_maxrss > limit:
            raise MemoryError

    signal.signal(signal.SIGPROF, look)
    signal.setitimer(signal.ITIMER_PROF, 0.01, 0.01)""",
}
_HANG: Final = '''\
class Hang(BaseException):
    """The check exceeded its CPU time limit."""


def stop(*_: object) -> None:
    """Raise Hang in the code that is running."""
    raise Hang("still running after {timeout_s} s of CPU time")'''
