"""Old names of the rooms: ours where nobody else has them, and always those of whoever has."""

import os
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.targets.support import old_names

ROOT = pathlib.Path(old_names.__file__).parents[2]
SERVE = "from fuzzfarm.targets.support import old_names; old_names.serve()\n"


def run(folder: pathlib.Path, code: str, *before: pathlib.Path) -> str:
    """What a program prints that runs in this folder, which is on its path behind others."""
    path = os.pathsep.join(map(str, (*before, folder)))
    done = subprocess.run(
        [sys.executable, "-P", "-c", SERVE + code],
        cwd=folder,
        env={"PYTHONPATH": path, "PATH": ""},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


@pytest.fixture(params=["installed", "checkout"])
def farm(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Where the farm is imported from: alone, or with the rooms beside it, as in its repository."""
    if request.param == "checkout":
        return ROOT
    folder = tmp_path_factory.mktemp("installed")
    (folder / "fuzzfarm").symlink_to(ROOT / "fuzzfarm")
    return folder


def test_a_module_has_both_names(farm: pathlib.Path, tmp_path: pathlib.Path) -> None:
    """It is one and the same, whichever is imported first, and keeps its name of today."""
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
def test_somebody_elses_package_wins(
    farm: pathlib.Path, tmp_path: pathlib.Path, room: str, file: str
) -> None:
    """Also a plain folder, and also behind the farm's; what it does not have is the farm's."""
    (tmp_path / room).mkdir()
    (tmp_path / room / file).write_text("", encoding="utf-8")
    (tmp_path / room / "own.py").write_text("WHOSE = 'mine'\n", encoding="utf-8")
    code = f"from {room}.own import WHOSE; import {room}; print(WHOSE, *{room}.__path__)"
    whose, *where = run(tmp_path, code, farm).split()
    assert (whose, where) == ("mine", [str(tmp_path / room)])
    if room == "targets":
        beside = "import targets.own; from targets.kinds import Target; print(Target.__module__)"
        assert run(tmp_path, beside, farm) == "fuzzfarm.targets.toolkit.kinds"


def test_what_nobody_has_is_missing(farm: pathlib.Path, tmp_path: pathlib.Path) -> None:
    """With the name that was asked for."""
    code = """
try:
    import targets.nothing
except ModuleNotFoundError as error:
    print(error)
"""
    assert run(tmp_path, code, farm) == "No module named 'targets.nothing'"
