"""A job's usable seeds are staged, and the others are reported."""

from __future__ import annotations

import hashlib
import os
import subprocess
import types
import zlib
from pathlib import Path

import pytest

from fuzzfarm.harness.corpora import seeds
from fuzzfarm.harness.corpora.seeds import LARGE_BYTES, stage_seeds
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.workers.protocol import later_seeds
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

GB = 1 << 30


def test_seeds_are_linked_and_large_ones_returned(tmp_path: Path) -> None:
    """A large seed would raise libFuzzer's input length, so it is run once instead."""
    source = tmp_path / "seeds"
    (source / "deep").mkdir(parents=True)
    (source / "small").write_bytes(b"s" * LARGE_BYTES)
    (source / "deep" / "small").write_bytes(b"d")
    (source / "large").write_bytes(b"l" * (LARGE_BYTES + 1))
    (source / ".git").mkdir()
    (source / ".git" / "object").write_bytes(b"not a seed")
    large, problems = stage_seeds([source], tmp_path / "staged", 4 * LARGE_BYTES)
    assert large == (str((source / "large").resolve()),)
    assert problems == []
    staged = sorted((tmp_path / "staged").iterdir())
    assert sorted(path.read_bytes() for path in staged) == [b"d", b"s" * LARGE_BYTES]
    assert all(path.is_symlink() for path in staged)


def test_unusable_seeds_are_skipped_with_one_line(tmp_path: Path) -> None:
    """A gigabyte file, a named pipe and a dangling link are each reported without being read."""
    source = tmp_path / "seeds"
    source.mkdir()
    (source / "gigabyte").touch()
    os.truncate(source / "gigabyte", GB)
    os.mkfifo(source / "pipe")
    (source / "dangling").symlink_to("nothing-there")
    (source / "circle").symlink_to("circle")
    (source / "unreadable").symlink_to("/proc/self/mem")
    (source / "fine").write_bytes(b"fine")
    large, problems = stage_seeds([source], tmp_path / "staged", 4096)
    assert large == ()
    for name in ("gigabyte", "pipe", "dangling", "circle", "unreadable"):
        (line,) = [problem for problem in problems if str(source / name) in problem]
        assert line.endswith("left out")
        assert "\n" not in line
    assert len(problems) == 5
    assert [path.read_bytes() for path in (tmp_path / "staged").iterdir()] == [b"fine"]
    (gigabyte,) = [problem for problem in problems if "gigabyte" in problem]
    assert f"{GB} bytes" in gigabyte
    assert "at most 4096" in gigabyte


@pytest.mark.integration
def test_a_large_folder_is_staged_as_a_sample_and_a_list(tmp_path):
    (tmp_path / "seeds").mkdir()
    for number in range(seeds.MANY + 1):
        (tmp_path / "seeds" / str(number)).write_bytes(b"x" * (9 if number == 7 else 1))
    stage_seeds([tmp_path / "seeds"], tmp_path / "staged", 100, may_defer=True)
    first = {path.resolve() for path in (tmp_path / "staged").iterdir()}
    later = later_seeds.read(types.SimpleNamespace(seeds=(tmp_path / "staged",), seed=5))
    assert len(first) <= seeds.FIRST + 2
    assert tmp_path / "seeds" / "7" in first
    assert sorted(map(str, (*first, *later))) == sorted(map(str, (tmp_path / "seeds").iterdir()))


FAILS_FOR_ONE = {
    "lib.py": "from zlib import adler32\ndef parse(data: bytes):\n    adler32(data) != {} or [][0]",
    "lib.c": """
        #include <stdlib.h>
        int LLVMFuzzerTestOneInput(const unsigned char *data, size_t size) {{
          unsigned a = 1, b = 0;
          while (size--) a = (a + *data++) % 65521, b = (b + a) % 65521;
          if ((b << 16 | a) == {}u) abort();
          return 0;
        }}""",
}


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("name", ["lib.py", pytest.param("lib.c", marks=pytest.mark.nightly)])
def test_a_seed_that_is_not_among_the_first_runs_later(tmp_path, name):
    (tmp_path / "seeds").mkdir()
    for number in range(seeds.MANY + 1):
        data = hashlib.sha256(b"%d" % number).digest()[: 31 if number else 32]
        (tmp_path / "seeds" / f"{number:04}").write_bytes(data)
    failing = (tmp_path / "seeds" / "0503").read_bytes()
    (tmp_path / name).write_text(FAILS_FOR_ONE[name].format(zlib.adler32(failing)))
    if name == "lib.c":
        require("clang")
        subprocess.run(["clang", "-g", "-fsanitize=fuzzer", name], cwd=tmp_path, check=True)
    farm = Farm(tmp_path / "home", tmp_path)
    selection = "lib:parse" if name == "lib.py" else "./a.out"
    farm.hunt("run", selection, "--seeds", "seeds", "--jobs", "1", "--minutes", "3", crashes=1)
    assert [it.read_bytes() for it in farm.home.glob("crashes/*/input")] == [failing]
    if name == "lib.py":  # libFuzzer runs all seeds before it starts
        (listed,) = farm.home.glob("runs/*/jobs/*/seeds.later")
        assert b"/0503" in listed.read_bytes()
