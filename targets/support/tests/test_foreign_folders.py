"""Every search of a project leaves out the same foreign folders."""

import pathlib

import pytest

from fuzzfarm.harness.engines import source_digest
from fuzzfarm.harness.jobs import extensions
from fuzzfarm.targets.support.foreign_folders import NO_CODE, NO_SOURCES, USUAL, Foreign, own_files

ROOT = pathlib.Path(__file__).resolve().parents[3]


def write(root, *names):
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).touch()


@pytest.mark.parametrize(
    ("folder", "marker", "reasons", "is_searched"),
    [
        ("env", "env/pyvenv.cfg", NO_CODE, False),
        ("env", "env/conda-meta/history", NO_CODE, False),
        ("venv", "README", USUAL, True),
        ("web/node_modules", "README", NO_CODE, False),
        ("build", "README", USUAL, False),
        ("build", "README", NO_CODE, True),
        ("tool/build", "tool/build/__init__.py", USUAL, True),
        ("out", "out/CACHEDIR.TAG", USUAL, False),
        ("target", "Cargo.toml", USUAL, False),
        ("target", "README", USUAL, True),
        (".tox", "README", USUAL, False),
        (".clusterfuzzlite", "README", USUAL, True),
        (".clusterfuzzlite", "README", NO_SOURCES, False),
        (".my-fuzz", ".my-fuzz/runs/log", USUAL, False),
        ("vendor", "README", USUAL, True),
        ("vendor", "README", USUAL | Foreign.VENDORED, False),
        (".", "pyvenv.cfg", USUAL, True),
    ],
)
def test_a_folder_is_judged_by_its_name_and_content(tmp_path, folder, marker, reasons, is_searched):
    write(tmp_path, f"{folder}/code.py", marker)
    assert (tmp_path / folder / "code.py" in own_files(tmp_path, ".py", reasons)) is is_searched


def test_a_new_environment_does_not_change_the_code_of_the_project(tmp_path):
    write(tmp_path, "shop/__init__.py")
    before = source_digest.of_files([tmp_path])
    write(tmp_path, "env/conda-meta/history", "env/lib/os.py", "env/lib/libz.so")
    assert source_digest.of_files([tmp_path]) == before
    assert extensions.libraries_below(str(tmp_path)) == []


@pytest.mark.integration
def test_no_other_walk_of_a_folder_has_its_own_list():
    marks = ('"node_modules"', '"site-packages"', '"pyvenv.cfg"', '"conda-meta"', '"CACHEDIR.TAG"')
    walkers = []
    for package in ("targets", "harness", "triage", "reports"):
        for file in own_files(ROOT / package, ".py"):
            text = file.read_text(encoding="utf-8")
            is_walker = "os.walk(" in text or "os.scandir(" in text
            if is_walker and file.parent.name != "tests" and any(mark in text for mark in marks):
                walkers.append(file.name)
    assert walkers == ["foreign_folders.py"]
