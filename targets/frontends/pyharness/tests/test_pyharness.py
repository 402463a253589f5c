"""Harnesses are recognized and described without running them."""

import random
import re

import pytest

from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.frontends.pyharness.describing import describe
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.generation import regex_samples

HARNESS = "import sys, atheris\n{}\natheris.Setup(sys.argv, len)\natheris.Fuzz()\n"
PREFIX = "pyharness:atheris@file://"


@pytest.fixture
def project(tmp_path, monkeypatch):
    (tmp_path / "pyproject.toml").write_text("")
    (tmp_path / "fuzz").mkdir()
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_a_path_is_recognized_by_its_content(project, monkeypatch):
    (project / "fuzz/anything.py").write_text(HARNESS.format(""))
    (project / "fuzz/fuzz_plain.py").write_text("print('atheris.Setup')")
    (project / "fuzz/common.py").write_text(
        "import atheris\ndef run(f):\n atheris.Setup([], f)\n atheris.Fuzz()"
    )
    (project / "fuzz/indirect.py").write_text("import common\ncommon.run(len)")
    expected = (f"{PREFIX}fuzz/anything.py", f"{PREFIX}fuzz/indirect.py")
    assert selections_of("fuzz") == expected
    assert selections_of("fuzz/fuzz_plain.py") == ("pytest:tests@suite://fuzz/fuzz_plain.py",)
    monkeypatch.chdir(project / "fuzz")
    assert selections_of("anything.py") == expected[:1]


def test_hypothesis_tests_keep_running_as_a_suite(project):
    (project / "fuzz/test_both.py").write_text(HARNESS.format("import hypothesis"))
    (project / "fuzz/fuzz_x.py").write_text(HARNESS.format(""))
    assert selections_of("fuzz/test_both.py") == ("pytest:tests@suite://fuzz/test_both.py",)
    assert selections_of("fuzz/") == (f"{PREFIX}fuzz/fuzz_x.py", "pytest:tests@suite://fuzz/")


def test_a_target_keeps_its_name_next_to_a_folder_of_that_name(project):
    (project / "resp").mkdir()
    (project / "resp/fuzz_x.py").write_text(HARNESS.format(""))
    assert selections_of("resp") == ("resp",)
    assert selections_of("resp/") == (f"{PREFIX}resp/fuzz_x.py",)


@pytest.mark.parametrize(
    ("imports", "package", "instrument"),
    [
        ("import json, click.core", "click", ("click", "fuzz_x")),
        ("import io, urllib.parse", None, ("urllib", "fuzz_x")),
        ("import rich\nwith atheris.instrument_imports(): import click", "click", None),
    ],
)
def test_the_package_under_test_comes_from_the_imports(project, imports, package, instrument):
    (project / "fuzz/fuzz_x.py").write_text(HARNESS.format(imports))
    subject = describe("fuzz/fuzz_x.py")
    assert subject.package == package
    assert instrument in (None, subject.instrument)


def test_the_command_line_overrides_the_harness_and_its_options_file(project):
    (project / "fuzz/fuzz_x.py").write_text(HARNESS.format("FLAGS = ['-timeout=7', '-max_len=9']"))
    options = "\ufeff[libfuzzer]\r\ntimeout = 3\r\nrss_limit_mb = 99 # small\r\nother = x\r\n"
    (project / "fuzz/fuzz_x.options").write_text(options)
    described = describe("fuzz/fuzz_x.py?max_len=20").described
    assert described.settings["flags"] == {"timeout": 7, "rss_limit_mb": 99, "max_len": 20}
    assert (described.limits["timeout_s"], described.limits["memory_mib"]) == (7, 99)


def test_a_damaged_seed_archive_is_named(project):
    (project / "fuzz/fuzz_x.py").write_text(HARNESS.format(""))
    (project / "fuzz/fuzz_x_seed_corpus.zip").write_text("no archive")
    with pytest.raises(FarmError, match=r"fuzz_x_seed_corpus\.zip cannot be unpacked"):
        list(companions.collect(describe("fuzz/fuzz_x.py")))


@pytest.mark.parametrize(
    "pattern", [r"(?P<y>\d{4})-(0[1-9]|1[0-2])", r"^<[^<>\s]+( \w+='.*?')*>$", rb"\xff[\x00-\x1f]+"]
)
def test_samples_match_their_pattern(pattern):
    sample, rng = regex_samples.sampler(pattern), random.Random(1)
    texts = {sample(rng) for _ in range(50)}
    assert len(texts) > 10
    for text in texts:
        assert re.fullmatch(pattern, text.encode("latin-1") if type(pattern) is bytes else text)
