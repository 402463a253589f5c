"""Writes a test that calls the user's atheris harness with the input, without fuzzfarm."""

from __future__ import annotations

import textwrap
from typing import Final

from fuzzfarm.harness.workers.analysis.exported_tests import PASSING_CODE
from fuzzfarm.targets.discovery import harness_arguments
from fuzzfarm.targets.discovery.own_code import named_in
from fuzzfarm.targets.toolkit import input_sequences
from fuzzfarm.triage.export.cases import ExportCase
from fuzzfarm.triage.export.literals import imports_for, of_bytes

NEEDS: Final = "This test needs pytest and atheris, and must be in the project of the harness."
_MODULES: Final = ("asyncio", "contextlib", "os", "pathlib", "runpy", "subprocess", "sys")
_TEST: Final = """\
done = subprocess.run(
    [sys.executable, "-X", "faulthandler", __file__],
    env={{**{variables}, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))}},
    stdin=subprocess.DEVNULL,
    capture_output=True,
    errors="backslashreplace",
    timeout={limit_s},
    check=False,
)
assert done.returncode == PASSED, done.stdout + done.stderr"""
_WITH_EACH_ALLOCATOR: Final = """\
# A use of freed memory may go unnoticed, unless the debug allocator overwrites it.
for variables in (os.environ, {**os.environ, "PYTHONMALLOC": "debug"}):
"""
_MAIN: Final = '''\
def main():
    """Run the harness as a program, whose `atheris.Fuzz()` passes it the input."""
    import atheris

    callbacks = []

    def setup(arguments, test_one_input, **options):
        callbacks.append(test_one_input)
        return arguments

    def call(data):
        result = callbacks[-1](data)
        if asyncio.iscoroutine(result):
            asyncio.run(result)

    def fuzz():
{steps}
        os._exit(PASSED)

    atheris.Setup, atheris.Fuzz = setup, fuzz
    atheris.instrument_all = lambda: None
    atheris.instrument_func = lambda func: func
    atheris.instrument_imports = lambda *_, **__: contextlib.nullcontext()
    atheris.enabled_hooks = set()
    folders = (*pathlib.Path(__file__).resolve().parents, pathlib.Path.cwd())
    root = next((it for it in folders if (it / HARNESS).is_file()), folders[-1])
    sys.path[:] = [str((root / HARNESS).parent), *sys.path, str(root), str(root / "src")]
    sys.argv[1:] = {arguments!r}
    runpy.run_path(str(root / HARNESS), run_name="__main__")


if __name__ == "__main__":
    main()'''
_EARLIER_CALLS: Final = """\
for data in BEFORE:
    with contextlib.suppress(Exception):
        call(data)"""
_CPU_LIMIT: Final = """\
faulthandler.register(signal.SIGPROF, chain=True)  # prints the stack, and ends the process
signal.setitimer(signal.ITIMER_PROF, {seconds})"""
_MEMORY_LIMIT: Final = """\
pages = int(pathlib.Path("/proc/self/statm").read_text().split()[0])
size = pages * resource.getpagesize() + {memory_mib} * 2**20
resource.setrlimit(resource.RLIMIT_AS, (size, size))"""


def parts(case: ExportCase) -> list[str]:
    """Return the top-level statements of the test file."""
    *before, last = input_sequences.split(case.crash.data)
    data = of_bytes(last)
    constants = [f"HARNESS = {case.harness!r}", f"DATA = {data}"]
    modules, steps = [*_MODULES], []
    if before:
        constants.append("BEFORE = [\n" + "".join(f"    {one!r},\n" for one in before) + "]")
        steps.append(_EARLIER_CALLS)
    if limit := _limit(case):
        modules += ["faulthandler", "signal"] if case.crash.kind == "hang" else ["resource"]
        steps.append(limit)
    constants.append(f"PASSED = {PASSING_CODE}  # a harness that ends early may exit with 0")
    arguments = named_in(case.crash.example.selection)[1].get(harness_arguments.OPTION, [])
    body = textwrap.indent("\n".join([*steps, "call(DATA)"]), " " * 8)
    return [
        imports_for(data, modules) + "\n\n" + "\n".join(constants),
        f"def {case.test}():\n{textwrap.indent(_test(case), '    ')}",
        _MAIN.format(steps=body, arguments=list(arguments)),
    ]


def _test(case: ExportCase) -> str:
    if not case.tries_debug_allocator:
        return _TEST.format(variables="os.environ", limit_s=case.limit_s)
    run = _TEST.format(variables="variables", limit_s=case.limit_s)
    return _WITH_EACH_ALLOCATOR + textwrap.indent(run, "    ")


def _limit(case: ExportCase) -> str:
    """Return the statements that end a process which hangs or runs out of memory, or else ""."""
    if case.crash.kind == "hang":
        return _CPU_LIMIT.format(seconds=case.check.timeout_s)
    if case.crash.kind == "memory":
        return _MEMORY_LIMIT.format(memory_mib=case.check.memory_mib)
    return ""
