"""Which code is instrumented, and how the rest is reported."""

from __future__ import annotations

import json
import pathlib
import sys

import pytest

from fuzzfarm.harness.tests.instrumented import left_out, python, target, titles, write
from fuzzfarm.harness.workers.instrumentation import import_hook, jit
from fuzzfarm.targets.frontends.pytest import distribution


@pytest.mark.integration
def test_modules_that_were_imported_before_the_subject_guide_the_run(
    tmp_path: pathlib.Path,
) -> None:
    """The target holds a function of `textwrap` before anything is instrumented."""
    names = ("textwrap", "json", "posixpath", "math", "textwarp", "json.decodr")
    code = """
        from own.toy import wrap
        def read(data):
            wrap(data.decode("latin-1"), 5 * (data != b""))
    """
    farm = write(tmp_path, {**target(names, "from textwrap import wrap"), "toy.py": code})
    done = farm.fuzz("run", "toy", "--jobs", "1", "--executions", "400")
    [finished], [crash] = farm.said("JobFinished"), farm.crashes
    assert finished["edges"] > 20
    assert titles(farm)[0].startswith("ValueError in textwrap.TextWrapper._wrap_chunks")
    replayed = farm.fuzz("replay", crash)
    assert (done.code, replayed.code) == (1, 1)
    assert titles(farm)[0] in replayed.stdout
    assert list(farm.crashes) == [crash]
    assert left_out(farm) == {
        "math": import_hook.COMPILED,
        "textwarp": "no importable module has this name; did you mean textwrap in `instrument`?",
        "json.decodr": "no importable module has this name; did you mean json.decoder in "
        "`instrument`?",
    }


@pytest.mark.integration
def test_a_signal_handler_of_the_farm_leaves_no_coverage(tmp_path: pathlib.Path) -> None:
    script = """
        import json, signal
        from fuzzfarm.harness.workers.instrumentation import import_hook as instrument, preloaded
        from fuzzfarm.harness.workers import lifecycle as life
        from fuzzfarm.harness.engines.choices.feedback import Feedback
        from fuzzfarm.harness.workers.timing.watchdog import Watchdog
        instrument.install(["json"], hooks=life.hooks())
        preloaded.instrument_all()
        feedback, ticks = Feedback(), []
        feedback.install()
        Watchdog(9, lambda: 0, (lambda: 0).__code__, lambda: ticks.append(json.dumps({}))).start()
        feedback.begin()
        while not ticks:
            pass
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        by_handler = len(feedback.branches())
        json.dumps({})
        print([by_handler, len(feedback.branches())])
    """
    by_handler, by_subject = json.loads(python(script, tmp_path))
    assert by_handler == 0 < by_subject


@pytest.mark.integration
@pytest.mark.core
def test_a_function_that_atheris_cannot_patch_stays_plain(tmp_path: pathlib.Path) -> None:
    code = "def odd(x): return 1 if x else 2\ndef usual(x): return 3 if x else 4"
    farm = write(tmp_path, {"toy.py": code})
    script = """
        import json, sys
        from atheris import instrument_bytecode
        from fuzzfarm.harness.workers.instrumentation import code_cache as bytecode, omissions
        from fuzzfarm.harness.workers.instrumentation import import_hook as instrument
        from fuzzfarm.harness.engines.choices.feedback import Feedback
        usual = instrument_bytecode.Instrumentor.trace_control_flow

        def fails(self):
            assert self._code.co_name != "odd"
            usual(self)

        instrument_bytecode.Instrumentor.trace_control_flow = fails
        bytecode.portable_folder = lambda: None
        instrument.install(["toy"])
        import toy
        feedback, seen = Feedback(), []
        feedback.install()
        for function in (toy.odd, toy.usual):
            feedback.begin()
            seen.append([function(1), bool(feedback.branches())])
        print(json.dumps([seen, [message.names for message in omissions._reported]]))
    """
    assert json.loads(python(script, farm.project)) == [[[1, False], [3, True]], [["toy.odd"]]]


def test_functions_for_numba_are_recognized_in_the_source(tmp_path: pathlib.Path) -> None:
    code = """
        import functools, numba as nb
        from numba import vectorize as spread
        from numba.experimental import jitclass
        from other import jit

        @nb.njit(cache=True)
        def first(): pass
        @spread
        def second(): pass
        def third(): pass
        fast = nb.jit(nopython=True)(third)
        @jitclass
        class Box:
            def fourth(self): pass
        def factory():
            @nb.njit
            def fifth(): pass
        @jit
        @functools.cache
        def usual(): pass
    """
    path = str(write(tmp_path, {"toy.py": code}).project / "toy.py")
    source = pathlib.Path(path).read_bytes()
    found = jit.compiled_functions(source, import_hook.plain_code("toy", path))
    assert found == {"first", "second", "third", "Box.fourth", "factory.<locals>.fifth"}


@pytest.mark.nightly
def test_a_sibling_package_and_one_that_a_plugin_imported_guide_a_suite(
    tmp_path: pathlib.Path,
) -> None:
    files = {
        "api/pyproject.toml": """
            [tool.pytest.ini_options]
            pythonpath = [".", "../framing"]
            addopts = "-p early"
        """,
        "api/early.py": "import api",
        "api/api.py": """
            def handle(data):
                import framing
                if data[0] == 0x7B:
                    if data[1] == 0x12:
                        framing.decode(data[2:])
        """,
        "framing/framing.py": """
            def decode(data):
                if data[0] == 0xC4:
                    if data[1] == 0x93:
                        raise KeyError("deep")
        """,
        "api/test_api.py": """
            import api
            from hypothesis import given, strategies as st

            @given(st.binary(min_size=4, max_size=6))
            def test_handle(data):
                api.handle(data)
        """,
    }
    farm = write(tmp_path, files)
    farm.hunt("run", "--pytest", "api/test_api.py", "--jobs=1", "--executions=20000", crashes=1)
    assert titles(farm) == ["KeyError in framing.decode: 'deep'"]
    assert left_out(farm) == {}


def test_installed_packages_are_not_part_of_a_workspace(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def origin(folder: pathlib.Path) -> str:
        return json.dumps({"url": folder.as_uri(), "dir_info": {}})

    files = {
        "src/member.py": "",
        "vendor/library.py": "",
        "vendor/library-1.dist-info/top_level.txt": "library",
        "vendor/library-1.dist-info/direct_url.json": origin(tmp_path / "built-elsewhere"),
        "site-packages/copied.py": "",
        "site-packages/copied-1.dist-info/top_level.txt": "copied",
        "site-packages/copied-1.dist-info/direct_url.json": origin(tmp_path),
    }
    project = write(tmp_path, files).project
    monkeypatch.setattr(sys, "path", [str(folder) for folder in project.iterdir()])
    monkeypatch.setattr(distribution, "_STARTED_S", float("inf"))
    paths = [*(project / name for name in files if name.endswith(".py")), json.__file__]
    assert [path for path in paths if distribution.is_local_source(str(path))] == paths[:1]
    assert distribution.local_modules() == ("copied",)
    monkeypatch.setattr(distribution, "_STARTED_S", 0.0)
    assert not distribution.is_local_source(str(paths[0])), "a test has generated it"
