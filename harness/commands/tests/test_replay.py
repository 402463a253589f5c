"""`fuzz replay` runs an input or a stored crash again, and reports whether and how it fails."""

from __future__ import annotations

import pathlib
import resource

import pytest

from fuzzfarm.harness.tests import command_server
from fuzzfarm.harness.tests.examples import EXAMPLES
from fuzzfarm.harness.tests.farm import Farm, write_example, write_project
from fuzzfarm.targets.canary.reference import MINIMAL_INPUTS

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def found(tmp_path_factory: pytest.TempPathFactory) -> Farm:
    """Create a project whose state directory has the crash of `once`."""
    place = tmp_path_factory.mktemp("found")
    package = place / "project" / "examples"
    package.mkdir(parents=True)
    (package / "__init__.py").write_text("", encoding="utf-8")
    (place / "project" / "pyproject.toml").write_text(
        '[tool.fuzzfarm]\ntargets = ["examples"]\n', encoding="utf-8"
    )
    for name in ("once", "clean"):
        write_example(package, name, EXAMPLES[name])
    farm = Farm(place / "home", place / "project")
    done = farm.fuzz("run", "once", "--executions", "5")
    assert done.code == 1, done.stderr
    return farm


@pytest.mark.parametrize(("kind", "data"), MINIMAL_INPUTS.items())
def test_minimal_inputs_of_the_canary_fail(
    farm: Farm, tmp_path: pathlib.Path, kind: str, data: bytes
) -> None:
    """FILE and SELECTION are enough.

    The replay exits with code 1 and names the kind and function.
    """
    file = tmp_path / "input"
    file.write_bytes(data)
    done = farm.fuzz("replay", str(file), "canary:sing@reference")
    assert done.code == 1
    assert f"canary:sing@reference with 2 bytes: {kind}: " in done.stdout
    # A hang is named after the function that does not return, whatever its caller.
    named = {"hang": "_hold_a_note", "memory": "_take_a_breath"}.get(kind, "sing")
    assert f"targets.canary.reference.Canary.{named}" in done.stdout
    assert done.stderr == ""


def test_an_input_that_does_not_fail_exits_with_0(farm: Farm, tmp_path: pathlib.Path) -> None:
    """This includes the empty input, and one that exceeds the check's size limit."""
    for number, data in enumerate((b"", b"tune", b"x" * 100_000)):
        file = tmp_path / str(number)
        file.write_bytes(data)
        done = farm.fuzz("replay", str(file), "canary")
        assert done.code == 0, done.stdout
        assert f"with {len(data):,} bytes: did not fail" in done.stdout


def test_times_counts_how_often_it_fails(found: Farm) -> None:
    """Each repetition runs in a fresh process."""
    (crash,) = found.crashes
    done = found.fuzz("replay", crash, "--times", "3")
    assert done.code == 1
    assert "3 of 3 replays failed" in done.stdout


def test_a_prefix_names_a_crash_and_another_selection_may_be_given(found: Farm) -> None:
    """ID prefixes work as in git. The input passes on a subject without the bug."""
    (crash,) = found.crashes
    done = found.fuzz("replay", crash[:9], "once")
    assert done.code == 1
    assert "this failure matches the stored crash" in done.stdout
    assert "KeyError" in done.stdout
    clean = found.fuzz("replay", crash, "clean")
    assert clean.code == 0
    assert "did not fail" in clean.stdout


def test_a_fix_is_distinguished_from_a_different_failure(found: Farm) -> None:
    """A different failure of the same input is reported as such.

    A fixed crash exits with code 0.
    """
    (crash,) = found.crashes
    code = found.project / "examples" / "once" / "subject.py"
    before = code.read_text(encoding="utf-8")
    try:
        code.write_text(before.replace("KeyError", "IndexError"), encoding="utf-8")
        other = found.fuzz("replay", crash)
        code.write_text(before.replace('b"once"', 'b"never"'), encoding="utf-8")
        fixed = found.fuzz("replay", crash)
    finally:
        code.write_text(before, encoding="utf-8")
    assert other.code == 1
    assert "this failure DIFFERS from the stored crash" in other.stdout
    assert fixed.code == 0
    assert "did not fail" in fixed.stdout


def used_s() -> float:
    """Return the CPU seconds of the finished commands, whether they were forked or not."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime + command_server.cpu_s


def test_hangs_of_every_kind_end(farm: Farm, tmp_path: pathlib.Path) -> None:
    """One subject loops in C code and one swallows every exception. Both soon exit with code 1."""
    for name in ("stuck", "swallows"):
        file = tmp_path / name
        file.write_bytes(EXAMPLES[name].seeds[0])
        before_s = used_s()
        done = farm.fuzz("replay", str(file), name)
        assert used_s() - before_s < 10
        assert done.code == 1
        assert f"{name}:read@own with {len(EXAMPLES[name].seeds[0])} bytes: hang: " in done.stdout


def test_replays_share_no_process_state(farm: Farm, tmp_path: pathlib.Path) -> None:
    """A subject that fails on its second call never fails in fresh processes."""
    file = tmp_path / "input"
    file.write_bytes(b"")
    done = farm.fuzz("replay", str(file), "leaks", "--times", "5")
    assert done.code == 0
    assert "0 of 5 replays failed" in done.stdout


def test_a_native_crash_after_a_failed_allocation_is_a_memory_finding(
    farm: Farm, tmp_path: pathlib.Path
) -> None:
    """C code dereferences an allocation that failed only because of our memory limit."""
    file = tmp_path / "input"
    file.write_bytes(b"A")
    done = farm.fuzz("replay", str(file), "unchecked")
    assert done.code == 1, done.stderr
    assert "with 1 byte: memory: SIGSEGV in " in done.stdout
    assert "This crash does not occur without the memory limit." in done.stdout


def test_a_signal_that_the_subject_handles_is_no_crash(farm: Farm, tmp_path: pathlib.Path) -> None:
    """WebAssembly engines turn signals into traps, so their handlers must run before ours."""
    file = tmp_path / "input"
    file.write_bytes(b"T")
    done = farm.fuzz("replay", str(file), "handles", "--times", "2")
    assert done.code == 0, done.stdout
    assert "0 of 2 replays failed" in done.stdout


def test_code_that_reads_standard_input_gets_end_of_file(tmp_path: pathlib.Path) -> None:
    """The subject neither blocks nor consumes data that is meant for the worker."""
    farm = Farm(
        tmp_path / "home", write_project(tmp_path / "project", {"reads": EXAMPLES["reads"]})
    )
    file = tmp_path / "input"
    file.write_bytes(b"x")
    done = farm.fuzz("replay", str(file), "reads", "--times", "3")
    assert done.code == 0, done.stdout
