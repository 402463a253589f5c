"""The adapter for the private names of pytest, which has no public way to keep a session open.

There is no fallback. Each session passes `check_module` and `check_session`, which take about a
millisecond. `fuzz doctor` runs `self_test`, which needs a process of its own.
"""

from __future__ import annotations

import contextlib
import inspect
import pathlib
import sys
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.support.libraries.mismatches import expect, refusing

_SAMPLE: Final = """
import pytest

events = []

@pytest.fixture(scope="module")
def resource():
    yield
    events.append("teardown")

def test_sample(resource):
    events.append("call")
"""


class ExpectedFailure(NamedTuple):
    """The options of an `xfail` mark whose condition holds."""

    raises: Any
    is_strict: bool


def read_config(arguments: Sequence[str], plugins: Sequence[object]) -> Any:
    """Return the configuration for a command line, with the plugins and first conftests loaded."""
    from _pytest.config import _prepareconfig

    return _prepareconfig([*arguments], [*plugins])


def configure(config: Any) -> None:
    """Call the hook `pytest_configure`, as pytest does before a session starts."""
    config._do_configure()


def tear_down(session: Any, next_item: Any) -> None:
    """Tear down the fixtures that the next item does not share, or all of them if that is None."""
    session._setupstate.teardown_exact(next_item)


def parameters_of(item: Any) -> list[str]:
    """Return the names of the arguments that pytest passes to a test function."""
    return list(item._fixtureinfo.argnames)


def fixtures_named(item: Any, name: str) -> list[Any]:
    """Return the functions of a test's fixtures with one name. The last overrides the others."""
    return [fixture.func for fixture in item._fixtureinfo.name2fixturedefs.get(name, ())]


def fixtures_of(item: Any) -> Iterator[Any]:
    """Yield the functions of all fixtures that a test needs, directly or not."""
    for name in item._fixtureinfo.name2fixturedefs:
        yield from fixtures_named(item, name)


def is_direct_parameter(item: Any, name: str) -> bool:
    """Return whether a parametrized value reaches the test without passing through a fixture."""
    return bool(fixtures_named(item, name)[-1].__module__.startswith("_pytest."))


def skip_reason(item: Any) -> str | None:
    """Return why a mark skips a test, or None if none does. An invalid condition raises."""
    from _pytest.skipping import evaluate_skip_marks

    skip = evaluate_skip_marks(item)
    return None if skip is None else str(skip.reason)


def expected_failure(item: Any) -> ExpectedFailure | None:
    """Return the `xfail` mark that applies to a test, if any. An invalid condition raises."""
    from _pytest.skipping import evaluate_xfail_marks

    mark = evaluate_xfail_marks(item)
    return None if mark is None else ExpectedFailure(mark.raises, bool(mark.strict))


def is_own_error(error: BaseException, *classes: str) -> bool:
    """Return whether an error has one of these classes, which move between pytest's modules."""
    return type(error).__module__.startswith("_pytest.") and type(error).__name__ in classes


def is_rewriting_finder(finder: object) -> bool:
    """Return whether an entry of `sys.meta_path` is the one that rewrites assertions."""
    return isinstance(finder, _rewriting().AssertionRewritingHook)


def execute_modules_with(execute: Callable[[types.CodeType, dict[str, Any]], None]) -> None:
    """Replace `exec` for the modules whose assertions pytest has rewritten."""
    _rewriting().exec = execute


def reject_cached_bytecode(is_stale: Callable[[str, str], bool]) -> None:
    """Make pytest rewrite a module again if `is_stale(bytecode_file, source_file)`."""
    try:
        usual = _rewriting()._read_pyc
    except (ImportError, AttributeError):  # recording calls works with any release of pytest
        return

    def read(source: pathlib.Path, bytecode: pathlib.Path, *more: Any, **named: Any) -> Any:
        if is_stale(str(bytecode), str(source)):
            return None
        return usual(source, bytecode, *more, **named)

    _rewriting()._read_pyc = read


def _rewriting() -> Any:
    from _pytest.assertion import rewrite

    return rewrite


def _refusing() -> contextlib.AbstractContextManager[None]:
    import pytest

    return refusing("pytest", pytest.__version__)


def check_module() -> None:
    """Raise ChangedLibraryError unless the names that start a session can be used."""
    with _refusing():
        from _pytest.config import Config, _prepareconfig

        inspect.signature(_prepareconfig).bind([], [])
        inspect.signature(Config._do_configure).bind(None)
        # The replacement of a function that pytest no longer calls would go unnoticed.
        used = inspect.unwrap(_rewriting().AssertionRewritingHook.exec_module).__code__.co_names
        expect("exec" in used, "instrumenting test modules")
        expect("_read_pyc" in used and _rewriting()._read_pyc, "rejecting stale bytecode")


def check_session(session: Any) -> None:
    """Raise ChangedLibraryError unless the adapter works with a session that has only collected."""
    import pytest

    with _refusing():
        tear_down(session, session)  # no test has run, so this tears nothing down
        functions = (item for item in session.items if isinstance(item, pytest.Function))
        # A test that has fixtures shows more than one without.
        item = max(functions, key=lambda item: bool(item.fixturenames), default=None)
        if item is not None:
            expect(all(isinstance(name, str) for name in parameters_of(item)), "listing parameters")
            expect(all(map(callable, fixtures_of(item))), "listing fixtures")
        if session.config.pluginmanager.has_plugin("skipping"):
            _check_marks(session)


def _check_marks(session: Any) -> None:
    import pytest

    class Marked(pytest.Item):
        def runtest(self) -> None:
            """Do nothing, because only the marks are read."""

    item = Marked.from_parent(session, name="marked")
    item.add_marker(pytest.mark.skipif(True, reason="sample"))
    item.add_marker(pytest.mark.xfail(raises=KeyError, strict=True))
    expect(skip_reason(item) == "sample", "reading skip marks")
    expect(expected_failure(item) == (KeyError, True), "reading xfail marks")


def self_test(folder: pathlib.Path) -> None:
    """Run a small suite in an empty folder, and raise ChangedLibraryError unless that works."""
    import pytest

    file = folder / "test_sample.py"
    file.write_text(_SAMPLE, encoding="utf-8")
    (folder / "pytest.ini").touch()  # the settings of the folders above must not apply
    sources = []
    executed = []

    def is_stale(_bytecode: str, source: str) -> bool:
        sources.append(source)
        return True

    def execute(code: types.CodeType, namespace: dict[str, Any]) -> None:
        executed.append(code.co_filename)
        exec(code, namespace)

    check_module()
    with _refusing():
        reject_cached_bytecode(is_stale)
        execute_modules_with(execute)
        config = read_config(["--capture=no", str(file)], [])
        session = pytest.Session.from_config(config)
        configure(config)
        config.hook.pytest_sessionstart(session=session)
        config.hook.pytest_collection(session=session)
        check_session(session)
        expect(any(map(is_rewriting_finder, sys.meta_path)), "finding pytest's import hook")
        expect(str(file) in executed, "instrumenting test modules")
        expect(str(file) in sources, "rejecting stale bytecode")
        item: Any = session.items[0]
        expect(parameters_of(item) == ["resource"], "listing parameters")
        expect(fixtures_named(item, "resource")[-1].__name__ == "resource", "listing fixtures")
        for _ in range(2):
            config.hook.pytest_runtest_protocol(item=item, nextitem=item.parent)
        tear_down(session, None)
        expect(item.module.events == ["call", "call", "teardown"], "keeping a fixture set up")
