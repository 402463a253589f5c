"""A job reports any kind of hang, and goes on to the end of its budget."""

from __future__ import annotations

import pathlib
import subprocess

import pytest

from fuzzfarm.harness.engines.libfuzzer.engine import NO_PRELOAD
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

SOURCE = pathlib.Path(__file__).with_name("hangs.c")
HANGS = ("spin", "allocate", "hold_lock", "doze", "deadlock", "block_signals")
USUAL = (("allocate", True), ("deadlock", True))


def cases():
    for hang in HANGS:
        for has_library in (True, False):
            mark = pytest.mark.integration if (hang, has_library) in USUAL else pytest.mark.nightly
            yield pytest.param(hang, has_library, marks=mark)


@pytest.mark.parametrize(("hang", "has_library"), [*cases()])
def test_a_job_goes_on_after_a_hang_in_a_seed_and_in_many_mutations(tmp_path, hang, has_library):
    require("clang")
    project = tmp_path / "project"
    (project / "hangs_seed_corpus").mkdir(parents=True)
    (project / "pyproject.toml").touch()
    for name, data in {"hanging": b"\1", "passing": b"plain"}.items():
        (project / "hangs_seed_corpus" / name).write_bytes(data)
    command = ["clang", "-g", "-fsanitize=fuzzer", f"-DHANG={hang}", SOURCE, "-o", "hangs"]
    subprocess.run(command, cwd=project, check=True)
    farm = Farm(tmp_path / "home", project)
    if not has_library:
        farm.variables[NO_PRELOAD] = "1"
    keeps_library = has_library and hang != "hold_lock"
    executions = 600 if keeps_library else 200
    options = ("-timeout=1", "--jobs", "1", "--seed", "1", "--executions", str(executions))
    done = farm.fuzz("run", "./hangs", *options)
    assert done.code == 1, done.stdout + done.stderr
    assert [(it["kind"], it["state"]) for it in farm.crashes.values()] == [("hang", "confirmed")]
    (finished,) = farm.said("JobFinished")
    assert finished["executions"] >= executions
    assert not keeps_library or "every crash restarts the binary" not in finished["note"]
