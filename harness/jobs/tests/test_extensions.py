"""C extensions that are built with coverage and AddressSanitizer, from the build to triage."""

from __future__ import annotations

import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.jobs import extension_compiler, instrumented_packages, sanitized_libraries
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.extension import SOURCE, require_clang, write_package
from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm, download_settings, git
from fuzzfarm.harness.tests.lean import FEW_PLUGINS
from fuzzfarm.harness.tests.test_packaging import pinned
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.binaries.constants import library_words

HARNESS = """
import os, subprocess, sys
import atheris
import records

def one(data):
    {body}

atheris.Setup(sys.argv, one{options})
atheris.Fuzz()
"""
TARGET = """
from fuzzfarm import Fuzz, Subject, Target

TARGET = Target(
    subjects={"own": Subject("checks:make", "the extension", "records")},
    checks={"read": Fuzz("checks:read", "any input is read", mutate="checks:mutate")},
)
"""
CHECKS = """
import hashlib

SECRET = b"from the grammar"

def make():
    import records
    return records

def read(data, records):
    if hashlib.sha256(data).digest() == hashlib.sha256(SECRET[::-1]).digest():
        records.run(b"c" * 9)

def mutate(data, max_size, rng):
    return SECRET[::-1][:max_size]
"""
ONE_JOB = ("--jobs", "1")


@pytest.fixture(scope="session")
def built(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Create a project with the package in `lib`, and a state directory with its build."""
    require_clang()
    project = tmp_path_factory.mktemp("extension")
    write_package(project / "lib")
    (project / "pyproject.toml").write_text("", "utf-8")
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(FEW_PLUGINS, "UV_NO_BUILD_ISOLATION", "1")
        done = Farm(project / "home", project).fuzz("instrument", "lib")
    assert done.code == 0, done.stderr
    assert done.stdout.startswith(f"records 1.0 from lib: {project / 'home' / 'instrumented'}")
    return project


@pytest.fixture
def farm(
    built: pathlib.Path, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Farm]:
    """Yield a copy of the built project, in a folder whose name has a space."""
    monkeypatch.setitem(FEW_PLUGINS, "UV_NO_BUILD_ISOLATION", "1")
    project = shutil.copytree(built, tmp_path / "a project")
    farm = Farm(project / "home", project)
    yield farm
    assert farm.wait_until_alone(PATIENCE_S) == []


def harness(farm: Farm, body: str, *seeds: bytes, options: str = "") -> str:
    """Write a harness with seeds, and return its name."""
    (farm.project / "fuzz_it.py").write_text(HARNESS.format(body=body, options=options), "utf-8")
    (farm.project / "fuzz_it_seed_corpus").mkdir()
    for number, seed in enumerate(seeds):
        (farm.project / "fuzz_it_seed_corpus" / str(number)).write_bytes(seed)
    return "fuzz_it.py"


def only_seeds(farm: Farm, *seeds: bytes) -> str:
    """Write a harness that passes the seeds, and none of their mutations, to `records.run`."""
    return harness(farm, f"records.run(data if data in {seeds} else b'')", *seeds)


def summaries(farm: Farm) -> list[str]:
    """Return the lines of `triage list`."""
    return re.findall(r"(?m)^crash-.*\n.*", farm.triage("list", "-v").stdout)


def fix(farm: Farm) -> None:
    """Repair the overflow in the package's source."""
    fixed = SOURCE.replace("PyMem_Malloc(8)", "PyMem_Malloc(size)")
    (farm.project / "lib" / "records.c").write_text(fixed, "utf-8")


@pytest.mark.integration
def test_the_build_leaves_the_sources_without_a_library(built: pathlib.Path) -> None:
    """The library has counters and words, and is in the state directory alone."""
    (library,) = built.rglob("*.so")
    found = sanitized_libraries.instrumented(str(library))
    assert library.is_relative_to(built / "home" / "instrumented")
    assert found is not None
    assert found.counters > 10
    assert {b"NULL", b"HERE", b"x", b"y#"} <= library_words(str(library))
    assert sanitized_libraries.instrumented(sys.executable) is None
    assert sanitized_libraries.instrumented(__file__) is None


@pytest.mark.nightly
def test_native_coverage_guides_the_search_and_failures_are_forgotten(farm: Farm) -> None:
    """Only C code distinguishes the inputs. Those that fail in Python stay out of the corpus."""
    name = harness(farm, "records.parse(data); assert not data.startswith(b'x')", b"x", b"abcdefgh")
    done = farm.hunt("run", name, "-max_len=8", "--minutes", "4", *ONE_JOB, crashes=2)
    assert "AddressSanitizer SEGV in read_null" in done.stdout
    assert "records.c:" in done.stdout
    assert "not instrumented" not in done.stdout
    kept = [path.read_bytes() for path in farm.home.glob("corpus/pyharness/[!.]*/*")]
    assert any(data.startswith(b"NULL") for data in kept)
    assert not any(data.startswith(b"x") for data in kept)


@pytest.mark.nightly
def test_a_targets_mutator_is_called_under_the_preload(farm: Farm) -> None:
    """Only the mutator can make the input, which overflows a small block of Python's allocator."""
    (farm.project / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["mine"]\n', "utf-8")
    (farm.project / "mine").mkdir()
    (farm.project / "mine" / "__init__.py").write_text(TARGET, "utf-8")
    (farm.project / "checks.py").write_text(CHECKS, "utf-8")
    done = farm.fuzz("run", "mine", "--executions", "20", *ONE_JOB)
    assert done.code == 1, done.stderr
    assert "heap-buffer-overflow in copy_name: WRITE of size 9" in done.stdout


@pytest.mark.nightly
def test_a_crash_is_minimized_and_verified_after_a_rebuild(farm: Farm) -> None:
    """It does not slip to the shorter crashes, and does not count as fixed without a sanitizer."""
    name = harness(farm, "records.run(data[:1].replace(b'h', b'').replace(b'f', b'') + data[1:])")
    (farm.project / "input").write_bytes(b"c" + b"n" * 11)
    assert farm.triage("import", "input", "--on", name).code in (0, 1)
    (crash,) = farm.crashes
    assert farm.triage("minimize", crash).code == 0
    assert len((farm.home / "crashes" / crash / "input").read_bytes()) == 9
    assert farm.fuzz("replay", crash).code == 1
    fix(farm)
    assert farm.triage("verify", crash).code == 0
    # Minimizing has also stored the other crashes that its candidates triggered.
    assert [line.split()[0] for line in summaries(farm) if " fixed " in line] == [crash]
    assert farm.fuzz("instrument", "--remove", "records").code == 0
    assert not list((farm.home / "instrumented").iterdir())
    (farm.project / "records.py").write_text("run = len\n", "utf-8")
    done = farm.fuzz("replay", crash)
    assert (done.code, "run fuzz instrument" in done.line) == (3, True)


@pytest.mark.nightly
def test_a_library_built_by_hand_is_detected_and_children_get_no_preload(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The user's own preload is in the worker and in its children, and nothing else is passed."""
    require_clang()
    write_package(tmp_path)
    include = f"-I{sysconfig.get_path('include')}"
    command = [
        "clang",
        "-shared",
        "-fPIC",
        "-DPY_SSIZE_T_CLEAN",
        *extension_compiler.FLAGS,
        include,
    ]
    subprocess.run([*command, "records.c", "-o", "records/_records.so"], cwd=tmp_path, check=True)
    monkeypatch.setitem(FEW_PLUGINS, "LD_PRELOAD", "libresolv.so.2")
    farm = Farm(tmp_path / "home", tmp_path)
    body = """records.parse(data)
    assert "libresolv" in open("/proc/self/maps").read()
    seen = subprocess.check_output(["/usr/bin/env"], text=True).splitlines()
    assert "LD_PRELOAD=libresolv.so.2" in seen
    assert not [line for line in seen if line.startswith(("ASAN_", "PYTHONMALLOC"))]"""
    done = farm.fuzz("run", harness(farm, body), "--executions", "5", *ONE_JOB)
    assert done.code == 0, done.stdout + done.stderr


@pytest.mark.integration
@pytest.mark.parametrize(
    ("change", "message"),
    [
        ("int broken = ;", r"the build of .* failed: .*error: expected expression: see its log"),
        pytest.param(None, "compiled no C or C", marks=pytest.mark.nightly),
    ],
)
def test_a_failed_build_is_one_line_with_its_log(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, change: str | None, message: str
) -> None:
    """A package without an extension is a mistake too, and neither leaves a record."""
    require_clang()
    monkeypatch.setenv("UV_NO_BUILD_ISOLATION", "1")
    folder = write_package(tmp_path / "lib")
    if change is None:
        setup = "import setuptools; setuptools.setup(name='records', packages=[])"
        (folder / "setup.py").write_text(setup, "utf-8")
    else:
        (folder / "records.c").write_text(change, "utf-8")
    home = open_home(tmp_path / "home")
    with pytest.raises(FarmError, match=message):
        instrumented_packages.instrument(str(folder), home)
    assert not list(home.instrumented.iterdir())


def test_a_missing_compiler_and_a_wrong_argument_are_explained(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Neither starts a build."""
    monkeypatch.setenv("PATH", os.devnull)
    home = open_home(tmp_path / "home")
    with pytest.raises(MissingError, match="needs clang, which is not on PATH"):
        instrumented_packages.instrument(str(write_package(tmp_path / "lib")), home)
    with pytest.raises(FarmError, match=r"name a folder with pyproject\.toml or setup\.py"):
        instrumented_packages.instrument(str(tmp_path), home)
    with pytest.raises(FarmError, match="is not an instrumented package"):
        instrumented_packages.remove("records", home)


@pytest.mark.nightly
def test_each_kind_of_failure_is_confirmed_and_the_run_continues(farm: Farm) -> None:
    """One huge allocation and many large ones are memory findings."""
    name = only_seeds(farm, b"c12345678", b"n", b"t", b"f", b"a", b"h")
    flags = ("-timeout=2", "-rss_limit_mb=128")
    done = farm.hunt("run", name, *flags, "--minutes", "4", *ONE_JOB, crashes=6)
    records = farm.crashes.values()
    assert sorted(it["kind"] for it in records) == [*["death"] * 3, "hang", "memory", "memory"]
    assert {it["state"] for it in records} == {"confirmed"}
    for function in ("copy_name", "read_null", "reserve_table", "give_up"):
        assert f" in {function}" in done.stdout


@pytest.mark.nightly
def test_the_compiler_does_not_join_two_aborts(farm: Farm) -> None:
    """A shared call would have neither a line nor an inlined function."""
    done = farm.fuzz("run", only_seeds(farm, b"b", b"d"), "-runs=0")
    assert " in reject_bytes" in done.stdout
    assert " in reject_digits" in done.stdout


@pytest.mark.nightly
def test_one_allocation_has_a_limit_of_its_own(farm: Farm) -> None:
    """The flag applies as it does under atheris."""
    name = only_seeds(farm, b"m")
    assert farm.fuzz("run", name, "-runs=0").code == 0
    done = farm.fuzz("run", name, "-runs=0", "-malloc_limit_mb=64")
    assert (done.code, "out-of-memory in run" in done.stdout) == (1, True), done.stdout


@pytest.mark.nightly
def test_a_release_is_located_by_its_package_and_file(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The source distribution comes from a folder that stands for the index."""
    require_clang()
    index = tmp_path / "index"
    shutil.make_archive(
        str(index / "records-1.0"), "gztar", tmp_path, write_package(tmp_path / "records-1.0").name
    )
    monkeypatch.setitem(FEW_PLUGINS, "UV_NO_BUILD_ISOLATION", "1")
    (tmp_path / "project").mkdir()
    variables = {"UV_FIND_LINKS": str(index), "UV_OFFLINE": "1"}
    farm = Farm(tmp_path / "home", tmp_path / "project", variables=variables)
    done = farm.fuzz("instrument", "records==1.0")
    assert done.code == 0, done.stderr
    assert " records/records.c:" in farm.fuzz("run", only_seeds(farm, b"n"), "-runs=0").stdout


@pytest.mark.nightly
@pytest.mark.parametrize("leaks", [pytest.param(False, marks=pytest.mark.nightly), True])
def test_only_real_leaks_are_reported(farm: Farm, leaks: bool) -> None:
    """The freed memory that the sanitizer holds back is no leak."""
    name = harness(farm, "records.run(b'l')" if leaks else "records.parse(bytes(300_000))")
    done = farm.fuzz("run", name, "--executions", "20000", *ONE_JOB)
    assert done.code == int(leaks), done.stdout
    assert ("leak" in done.stdout) == leaks


@pytest.mark.nightly
def test_a_function_is_fuzzed_and_its_corpus_is_pruned_by_native_coverage(farm: Farm) -> None:
    """Pruning keeps one input for each path through the C code."""
    done = farm.hunt("run", "records:parse", "--minutes", "4", *ONE_JOB, crashes=1)
    assert "SEGV in read_null" in done.stdout
    (corpus,) = farm.home.glob("corpus/pyfunction/[!.]*")
    for path in corpus.iterdir():
        path.unlink()
    for data in (b"%s%04d" % (head, n) for head in (b"NULL", b"xxxx", b"....") for n in range(40)):
        (corpus / hashlib.sha256(data).hexdigest()).write_bytes(data)
    pruned = farm.fuzz("corpus", "prune", "records:parse")
    assert pruned.code == 0, pruned.stderr
    kept = [path.read_bytes() for path in corpus.iterdir()]
    assert {data[:4] for data in kept} >= {b"NULL", b"xxxx"}
    assert len(kept) <= 64


@pytest.mark.nightly
def test_a_harness_keeps_its_own_crossover(farm: Farm) -> None:
    """libFuzzer calls it, although it was loaded before the harness."""
    options = ", custom_mutator=lambda *_: b'a', custom_crossover=lambda *_: b'NULLHERE'"
    name = harness(farm, "records.parse(data)", b"abcd", b"x", options=options)
    done = farm.fuzz("run", name, "-len_control=0", "--executions", "200", *ONE_JOB)
    assert "SEGV in read_null" in done.stdout


@pytest.mark.nightly
def test_bisection_builds_each_revision_with_the_sanitizer(farm: Farm) -> None:
    """An ordinary build of the bad revision would pass. The builds download setuptools."""
    farm.variables.update(download_settings(), UV_NO_BUILD_ISOLATION="0")
    library = farm.project / "lib"
    backend = pinned("setuptools")
    (library / "pyproject.toml").write_text(f'[build-system]\nrequires = ["{backend}"]\n', "utf-8")
    git(library, "init", "-q")
    fix(farm)
    git(library, "add", "records", "records.c", "setup.py", "pyproject.toml")
    git(library, "commit", "-qm", "good")
    (library / "records.c").write_text(SOURCE, "utf-8")
    git(library, "commit", "-qam", "bad")
    farm.fuzz("run", only_seeds(farm, b"c12345678"), "-runs=0")
    (crash,) = farm.crashes
    done = farm.triage("bisect", crash, "--git", "lib", "--good", "HEAD~", "--json")
    assert done.code == 0, done.stderr
    assert json.loads(done.stdout)["first_bad"] == git(library, "rev-parse", "HEAD").strip()
