"""Old imports give the current modules, and never hide a package of the user."""

import importlib
import os
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import LIMIT_S, bytecode_settings
from fuzzfarm.targets.support import moved, old_names
from fuzzfarm.targets.toolkit.references import load

ROOT = pathlib.Path(old_names.__file__).parents[3]
SERVE = "from fuzzfarm.targets.support import old_names; old_names.serve()\n"


def run(folder: pathlib.Path, code: str, *before: pathlib.Path, setup: str = SERVE) -> str:
    """Return the output of a program that has this folder last on its import path."""
    path = os.pathsep.join(map(str, (*before, folder)))
    done = subprocess.run(
        [sys.executable, "-P", "-c", setup + code],
        cwd=folder,
        env={"PYTHONPATH": path, "PATH": "", **bytecode_settings()},
        capture_output=True,
        text=True,
        check=False,
        timeout=LIMIT_S,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


@pytest.fixture(params=["installed", "checkout"])
def farm(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Return fuzzfarm's import folder: alone, or next to its subpackages as in the repository."""
    if request.param == "checkout":
        return ROOT
    folder = tmp_path_factory.mktemp("installed")
    (folder / "fuzzfarm").symlink_to(ROOT / "fuzzfarm")
    return folder


@pytest.mark.integration
@pytest.mark.core
def test_a_module_has_both_names(farm: pathlib.Path, tmp_path: pathlib.Path) -> None:
    """Both names give one module with its current name, whichever is imported first."""
    code = """
from targets.kinds import Target
import targets.errors, targets.oracles
import fuzzfarm.targets.toolkit.kinds as kinds
import fuzzfarm.targets.support.errors, fuzzfarm.targets.toolkit.oracles
assert Target is kinds.Target
assert targets.errors is fuzzfarm.targets.support.errors
assert targets.oracles is fuzzfarm.targets.toolkit.oracles
print(kinds.__name__, kinds.__spec__.name)
"""
    assert (
        run(tmp_path, code, farm) == "fuzzfarm.targets.toolkit.kinds fuzzfarm.targets.toolkit.kinds"
    )


@pytest.mark.parametrize("file", ["__init__.py", "mine.py"])
@pytest.mark.parametrize("room", old_names.ROOMS)
def test_a_third_party_package_wins(
    farm: pathlib.Path, tmp_path: pathlib.Path, room: str, file: str
) -> None:
    """This holds for a plain folder too, and later on the path. Modules that it lacks are ours."""
    (tmp_path / room).mkdir()
    (tmp_path / room / file).write_text("", encoding="utf-8")
    (tmp_path / room / "own.py").write_text("WHOSE = 'mine'\n", encoding="utf-8")
    code = f"from {room}.own import WHOSE; import {room}; print(WHOSE, *{room}.__path__)"
    whose, *where = run(tmp_path, code, farm).split()
    assert (whose, where) == ("mine", [str(tmp_path / room)])
    if room == "targets":
        beside = "import targets.own; from targets.kinds import Target; print(Target.__module__)"
        assert run(tmp_path, beside, farm) == "fuzzfarm.targets.toolkit.kinds"


def test_an_unknown_module_is_missing(farm: pathlib.Path, tmp_path: pathlib.Path) -> None:
    """The error has the name that was imported."""
    code = """
try:
    import targets.nothing
except ModuleNotFoundError as error:
    print(error)
"""
    assert run(tmp_path, code, farm) == "No module named 'targets.nothing'"


DOCUMENTED = """
import fuzzfarm.targets.kinds
import fuzzfarm.targets.grammar
from fuzzfarm.targets import contract, registry, selection
from fuzzfarm.targets import busy, drawing, errors, faults, growth, hypotheses, landmarks, remarks
from fuzzfarm.targets.errors import FarmError, MissingError, ServerGoneError
from fuzzfarm.targets.functions import CHECKS
from fuzzfarm.targets.functions.runtime import Runtime
from fuzzfarm.targets.grammar import Grammar
from fuzzfarm.targets.kinds import Fuzz, Inputs, Machine, Property, Subject, Suite, Target, Wire
from fuzzfarm.targets.kv.concurrent.check import check
from fuzzfarm.targets.kv.concurrent.plan import strategy
from fuzzfarm.targets.kv.machine.stores import machine
from fuzzfarm.targets.kv.own import Own, Store
from fuzzfarm.targets.kv.stress.scenarios import check
from fuzzfarm.targets.oracles import Violation
from fuzzfarm.targets.permissions import Permissions
from fuzzfarm.targets.registry import load
from fuzzfarm.targets.wire.server import Server
from fuzzfarm.targets.world import apart, real
from fuzzfarm.targets.world.apart import ApartWorld
from fuzzfarm.targets.world.hosts import World
from fuzzfarm.targets.world.real import RealWorld
"""
"""The imports that earlier documents and templates showed. Never remove a line."""


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("prefixed", [True, False])
def test_every_old_import_works(farm: pathlib.Path, tmp_path: pathlib.Path, prefixed: bool) -> None:
    """Each gives the current module, and no file runs twice."""
    imports = DOCUMENTED if prefixed else SERVE + DOCUMENTED.replace("fuzzfarm.", "")
    code = f"""{imports}
import fuzzfarm, importlib, sys
assert Violation is fuzzfarm.Violation is load("fuzzfarm.targets.oracles:Violation")
for old, later in {list(moved._CURRENT_NAMES.items())}:
    module = importlib.import_module("fuzzfarm.targets." + old)
    assert module is importlib.import_module("fuzzfarm.targets." + later)
    assert module.__name__ == module.__spec__.name != "fuzzfarm.targets." + old
    assert module.__file__.removesuffix("/__init__.py").removesuffix(".py").endswith(
        module.__name__.removeprefix("fuzzfarm").replace(".", "/")
    )
ours = {{module for name, module in sys.modules.items() if "targets" in name.split(".")}}
print(len(ours) - len({{module.__file__ for module in ours}}))
"""
    assert run(tmp_path, code, farm, setup="") == "0"


@pytest.mark.parametrize(
    "reference",
    [
        "kv.agreement.agree:check",
        "kv.subjects:of_entry",
        "kv.wire.check:check",
        "path.contain:check",
        "path.servers.configured:server",
    ],
)
def test_the_functions_that_exported_tests_of_servers_import_keep_their_old_names(reference):
    assert load(f"fuzzfarm.targets.{reference}").__name__ == reference.partition(":")[2]


@pytest.mark.parametrize(
    ("stored", "current"),
    [
        ("kv.reference.settings:Settings", "ReferenceSettings"),
        ("scheduler.cron.calls:Call", "MethodCall"),
        ("scheduler.cron.dates:Case", "DateCase"),
        ("scheduler.cron.triggers:Case", "TriggerCase"),
        ("scheduler.machine.operations:Options", "JobOptions"),
    ],
)
def test_the_classes_of_stored_values_keep_their_old_names(stored, current):
    kind = load(f"fuzzfarm.targets.{stored}")
    assert (kind.__name__, kind.__qualname__) == (current, stored.partition(":")[2])


@pytest.mark.integration
@pytest.mark.core
def test_an_old_name_runs_as_a_program() -> None:
    """`python -m` reaches the program, which reports the graph that it cannot load."""
    command = [sys.executable, "-m", "fuzzfarm.targets.wire", "no_such_graph:define", "1", "64"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=LIMIT_S)
    assert '"refused"' in done.stdout, done.stderr


PLUGIN = "fuzzfarm.targets.discovery.pytest_plugin"
TABLE = "[tool.fuzzfarm]\n"


@pytest.mark.parametrize(
    ("settings", "options", "served"),
    [
        (TABLE, [], True),
        pytest.param(
            '[project.entry-points."fuzzfarm.targets"]\nmine = "mine"\n',
            [],
            True,
            marks=pytest.mark.nightly,
        ),
        ('[project]\ndependencies = ["fuzzfarm"]\n', [], False),
        pytest.param("[tool.fuzzfarm", [], False, marks=pytest.mark.nightly),
        pytest.param("tool = 3  # fuzzfarm", [], False, marks=pytest.mark.nightly),
        pytest.param(None, [], False, marks=pytest.mark.nightly),
        pytest.param(None, ["-p", PLUGIN], True, marks=pytest.mark.nightly),
        pytest.param(
            TABLE, ["-p", "fuzzfarm.targets.pytest_plugin"], True, marks=pytest.mark.nightly
        ),
    ],
)
@pytest.mark.integration
def test_the_plugin_acts_only_in_a_project_of_the_farm(
    tmp_path: pathlib.Path, settings: str | None, options: list[str], served: bool
) -> None:
    """It decides before conftest.py is imported, also for a project below the working directory."""
    tests = tmp_path / "project" / "tests"
    tests.mkdir(parents=True)
    (tests / "pytest.ini").write_text("[pytest]\n", encoding="utf-8")
    if settings is not None:
        (tests.parent / "pyproject.toml").write_text(settings, encoding="utf-8")
    conftest = f"""
import importlib.util
spec = importlib.util.find_spec("reports")
assert (spec is not None and spec.submodule_search_locations == []) is {served}
"""  # only an alias has no locations; an editable install also exposes the real folder
    (tests / "conftest.py").write_text(conftest, encoding="utf-8")
    test = """
def test_one_module():
    from fuzzfarm.targets.world.hosts import World
    assert World.__module__ == "fuzzfarm.targets.toolkit.world.hosts"
"""
    (tests / "test_mine.py").write_text(test, encoding="utf-8")
    arguments = ["-q", *options, "project/tests/test_mine.py::test_one_module"]
    code = f"import pytest; raise SystemExit(pytest.main({arguments}))"
    assert "1 passed" in run(tmp_path, code, setup="")


@pytest.mark.integration
def test_a_finder_ahead_of_ours_imports_nothing_twice(tmp_path: pathlib.Path) -> None:
    """pytest puts a finder first that searches the folders of packages, as PathFinder does."""
    code = """
import importlib.machinery, sys, fuzzfarm.targets
sys.meta_path.insert(0, importlib.machinery.PathFinder)
from fuzzfarm.targets.world.hosts import World
print(World.__module__)
"""
    assert run(tmp_path, code, ROOT, setup="") == "fuzzfarm.targets.toolkit.world.hosts"


@pytest.mark.parametrize(
    ("old", "current"),
    [
        ("pyfunction.calling", "frontends.pyfunction.calling"),
        ("pyfunction.cron", "scheduler.inputs.grammar"),
        ("cluster.interfaces", "frontends.cluster.interfaces"),
        ("wire_protocol", "frontends.wire"),
        ("wire.dialogs", "toolkit.wire.dialogs"),
        ("kv.talk", "toolkit.resp_client"),
        ("path.servers.configured", "path.subjects.configured_server"),
        ("sql.sqlparse_format", "sql.subjects.sqlparse_format"),
        ("wasm.bodies", "wasm.reference.type_checker"),
        ("kv.author", "kv.agreement.author"),
        ("kv.server", "kv.reference.program"),
        ("mysql.memory.reference", "mysql.reference.text_client"),
        ("pyfunction.as_subject.races.check", "frontends.pyfunction.as_subject.races.check"),
        ("pyfunction.as_subject.code", "kit.code"),
        ("path.canaries", "path.inputs.canaries"),
    ],
)
def test_a_moved_front_end_keeps_its_import_and_its_name_in_crash_ids(old, current):
    old, current = f"fuzzfarm.targets.{old}", f"fuzzfarm.targets.{current}"
    assert importlib.import_module(old) is importlib.import_module(current)
    assert moved.original_name(current) == old


@pytest.mark.parametrize(("current", "old"), moved._SPLIT_OFF.items())
def test_code_that_was_split_off_a_module_keeps_its_name_in_crash_ids(current, old):
    old, current = f"fuzzfarm.targets.{old}", f"fuzzfarm.targets.{current}"
    assert moved.original_name(current) == old
    assert moved.current_name(old) != current


def test_no_former_name_hides_a_module_or_leads_nowhere():
    folder = ROOT / "targets"
    paths = (path.relative_to(folder).with_suffix("") for path in folder.rglob("*.py"))
    modules = {".".join(path.parts).removesuffix(".__init__") for path in paths}
    assert moved._CURRENT_NAMES.keys() & modules == set()
    assert moved._ORIGINAL_NAMES.keys() - modules == set()
