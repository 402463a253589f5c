"""libFuzzer binaries: recognizing, fuzzing, replaying, minimizing and pruning them."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import json
import os
import pathlib
import shutil
import signal
import subprocess

import pytest

from fuzzfarm.harness.engines.libfuzzer import compiling, engine
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.runner import BinaryRunner, DoesNotStart
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.jobs.replayers import replayer_for
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests import farm as farms
from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm
from fuzzfarm.targets.discovery.own_code import selections_of, short_form
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.libfuzzer import TARGET
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.binaries import constants, elf

SOURCE = pathlib.Path(__file__).with_name("commands.c")
SANITIZED = "-fsanitize=fuzzer,address,undefined"
NULL, KEY, VALUE = b"\xff", b"kKk! and more", b"kKk!"
BUGS = {
    NULL: "read_null",
    KEY: "copy_key",
    VALUE: "copy_value",
    b"uUu!": "add_one",
    b"aAa!": "read_version",
    b"lLl!": "forget",
    b"rRr!": "descend",
}


@pytest.fixture(scope="session")
def build(tmp_path_factory):
    """Return a function that compiles the test program, once for each set of flags."""
    require("clang")

    @functools.cache
    def compiled(*flags):
        path = tmp_path_factory.mktemp("binary") / "commands"
        subprocess.run(["clang", "-g", SANITIZED, *flags, SOURCE, "-o", path], check=True)
        return path

    return compiled


@pytest.fixture
def farm(tmp_path, monkeypatch):
    project = tmp_path / "a project"
    project.mkdir()
    (project / "pyproject.toml").touch()
    monkeypatch.chdir(project)
    return Farm(tmp_path / "home", project)


@pytest.fixture
def without_library(monkeypatch):
    monkeypatch.setattr(farms, "FEW_PLUGINS", {**farms.FEW_PLUGINS, engine.NO_PRELOAD: "1"})


def install(farm, binary, *seeds, name="commands"):
    shutil.copy(binary, farm.project / name)
    folder = farm.project / f"{name}_seed_corpus"
    folder.mkdir(exist_ok=True)
    for number, data in enumerate(seeds):
        (folder / str(number)).write_bytes(data)


def run(farm, executions, *arguments):
    counts = ("--jobs", "1", "--executions", str(executions))
    return farm.fuzz("run", "./commands", *arguments, *counts)


def functions(farm):
    """Return the function of each crash of the last run, all of which must be confirmed."""
    found = farm.said("CrashFound")
    assert {event["state"] for event in found} <= {"confirmed"}
    return sorted(event["title"].split(" in ")[1].partition(":")[0] for event in found)


@pytest.fixture
def runner_of(tmp_path, monkeypatch):
    monkeypatch.delenv("DEBUGINFOD_URLS", raising=False)
    with contextlib.ExitStack() as stack:

        def make(path, *, preload=True):
            library = preload and str(compiling.library(tmp_path))
            binary = Binary({"binary": str(path), "preload": library}, TARGET.checks["fuzz"])
            return stack.enter_context(
                contextlib.closing(BinaryRunner(binary, tmp_path, lambda: None))
            )

        yield make


@pytest.mark.integration
def test_binaries_are_recognized_by_content(farm, build):
    nested = farm.project / "build" / "fuzz"
    nested.mkdir(parents=True)
    shutil.copy(build(), nested / "parse")
    shutil.copy(shutil.which("true"), nested / "tool")
    (nested / "cut").write_bytes(build().read_bytes()[:5000])
    (nested / "cut").chmod(0o755)
    selection = "libfuzzer:fuzz@file://build/fuzz/parse"
    assert selections_of("build") == selections_of("build/fuzz/parse") == (selection,)
    assert short_form(f"{selection}?max_len=9") == "build/fuzz/parse -max_len=9"
    for name in ("tool", "cut"):
        with pytest.raises(FarmError, match="is not a libFuzzer binary"):
            selections_of(f"build/fuzz/{name}")


def test_a_missing_or_changed_binary_is_noticed(farm, build):
    (selected,) = select(["libfuzzer:fuzz@file://commands"], discover())
    with pytest.raises(MissingError, match="does not exist: build it"):
        engine.prepare(selected, farm.home)
    install(farm, build())
    before = engine.digest(selected)
    with (farm.project / "commands").open("ab") as file:
        file.write(b"\0")
    assert engine.digest(selected) not in ("", before)


def test_the_dictionary_has_the_words_of_the_instrumented_code_alone(build):
    found = set(constants.strings(elf.read(build())))
    assert b"quartz" in found
    assert len(found) < 5


@pytest.mark.integration
def test_every_way_to_run_an_input_gives_the_same_name(build, runner_of, tmp_path):
    moved = shutil.copy(build(), tmp_path / "other name")
    usual, plain = runner_of(build()), runner_of(moved, preload=False)
    for data, function in BUGS.items():
        name = fingerprint(usual.run(data, PATIENCE_S), ())
        assert function in name
        assert fingerprint(plain.run(data, PATIENCE_S), ()) == name
        assert function == "forget" or fingerprint(usual.run_quickly(data, PATIENCE_S), ()) == name
    assert usual.run(b"cCc!", PATIENCE_S) is None
    for data, function in ((b"hHh!", "spin"), (b"sSs!", "doze")):
        for runner in (usual, plain):
            failure = runner.run(data, 0.1)
            assert (failure.kind, failure.frames[-1].function) == ("hang", function)


@pytest.mark.integration
def test_quick_runs_give_each_input_its_own_verdict(build, runner_of):
    runner = runner_of(build())
    inputs = [*[b"plain"] * 150, KEY, b"plain", VALUE, KEY, b"hHh!", b"plain"]
    failures = [runner.run_quickly(it, 0.2 if it == b"hHh!" else PATIENCE_S) for it in inputs]
    found = [failure and failure.frames[-1].function for failure in failures]
    assert found == [*[None] * 150, "copy_key", None, "copy_value", "copy_key", "spin", None]


@pytest.mark.integration
def test_replays_share_a_driver_until_the_binary_changes(farm, build):
    install(farm, build())
    (job,), _ = make_jobs(selections_of("./commands"), discover(), Home(farm.home), (), 1)
    with contextlib.closing(replayer_for(job, farm.home / "replays")) as replayer:
        names = [replayer.run(data).fingerprint for data in (KEY, b"plain", VALUE)]
        assert ("copy_key" in names[0], names[1], "copy_value" in names[2]) == (True, None, True)
        (farm.project / "commands").unlink()
        install(farm, build("-s"))
        assert "function_at_" in replayer.run(KEY).fingerprint


@pytest.mark.integration
def test_a_later_crash_does_not_hide_a_leak_in_a_folder(farm, build):
    install(farm, build(), b"plain", b"eEe!", b"plain too", NULL, b"last")
    done = farm.fuzz("replay", "commands_seed_corpus", "./commands", "--json")
    results = [it["result"] for it in json.loads(done.stdout)["inputs"]]
    assert results == ["passed", "failed", "passed", "failed", "passed"]


@pytest.mark.integration
def test_bugs_stay_apart_without_symbols_or_a_symbolizer(build, runner_of, tmp_path, monkeypatch):
    stripped = runner_of(build("-s"))
    assert len({fingerprint(stripped.run(data, PATIENCE_S), ()) for data in (KEY, VALUE)}) == 2
    path = build()
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "copy_key" in fingerprint(runner_of(path, preload=False).run(KEY, PATIENCE_S), ())


@pytest.mark.nightly
def test_a_run_continues_after_crashes_and_triage_works(farm, build):
    install(farm, build(), b"plain", b"cCc!", NULL, KEY * 9, b"lLl!")
    files = sorted(farm.project.rglob("*"))
    done = run(farm, 3000, "-max_len=200", "-mutate_depth=1")
    assert done.code == 1, done.stderr
    assert {"read_null", "copy_key", "forget"} <= set(functions(farm)) <= set(BUGS.values())
    (finished,) = farm.said("JobFinished")
    assert finished["executions"] == 3000
    (log,) = farm.home.glob("runs/*/jobs/*/0/log.txt")
    assert log.read_text(errors="replace").count("INFO: Seed: ") == 1
    assert sorted(farm.project.rglob("*")) == files
    assert not farm.wait_until_alone(PATIENCE_S)

    # Shorter inputs hit another bug in the same memcpy.
    crash = next(it["crash"] for it in farm.said("CrashFound") if "copy_key" in it["title"])
    assert farm.triage("minimize", crash).code == 0
    replayed = json.loads(farm.fuzz("replay", crash, "--json").stdout)
    assert (replayed["size_bytes"], replayed["same"]) == (9, True)


@pytest.mark.integration
def test_a_binary_that_cannot_start_is_no_crash(build, runner_of):
    with pytest.raises(DoesNotStart, match="ends before it runs an input"):
        runner_of(build("-DSTART=abort()")).run(b"", PATIENCE_S)


@pytest.mark.integration
@pytest.mark.usefixtures("without_library")
def test_without_the_library_each_crash_restarts_the_binary(farm, build):
    install(farm, build(), b"plain", NULL, b"uUu!")
    done = run(farm, 30)
    assert done.code == 1, done.stderr
    assert functions(farm) == ["add_one", "read_null"]
    assert "every crash restarts the binary" in done.stdout


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("has_library", "spins"),
    [
        (True, False),  # each replay of an endless loop costs the whole limit in CPU time
        pytest.param(True, True, marks=pytest.mark.nightly),
        pytest.param(False, True, marks=pytest.mark.nightly),
    ],
)
def test_all_kinds_of_failures_are_found_and_verified(farm, build, request, has_library, spins):
    if not has_library:
        request.getfixturevalue("without_library")
    more = {b"mMm!": "reserve", b"sSs!": "doze", b"xXx!": "leave"}
    if spins:
        more[b"hHh!"] = "spin"
    install(farm, build(), b"plain", *BUGS, *more)
    assert run(farm, 300, "-timeout=2").code == 1
    assert functions(farm) == sorted([*BUGS.values(), *more.values()])
    install(farm, build("-DFIXED"))
    farm.triage("verify", "--all", "--times", "1")
    assert {crash["state"] for crash in farm.crashes.values()} == {"fixed"}


@pytest.mark.integration
@pytest.mark.core
def test_growing_memory_is_limited(farm, build):
    install(farm, build(), b"plain", b"oOo!")
    assert run(farm, 3, "-rss_limit_mb=200").code == 1
    assert any("out-of-memory in hoard" in event["title"] for event in farm.said("CrashFound"))


@pytest.mark.nightly
def test_two_leaks_stay_apart_after_many_inputs_that_leak_nothing(farm):
    require("clang")
    source = """#include <vector>
struct Kept { union { std::vector<char> bytes; }; Kept() : bytes() {} ~Kept() {} };
static void first() { Kept().bytes.resize(8); }
static void second() { Kept().bytes.resize(8); }
extern "C" int LLVMFuzzerTestOneInput(const char *data, std::size_t size) {
    if (size == 700) first();
    if (size == 1400) second();
    return 0;
}"""
    pathlib.Path("leaks.cc").write_text(source)
    subprocess.run(["clang++", "-g", "-O0", SANITIZED, "leaks.cc", "-o", "../leaks"], check=True)
    install(farm, farm.project.parent / "leaks", *(b"a" * size for size in range(1, 1401)))
    assert run(farm, 1401).code == 1
    assert sorted(functions(farm)) == ["first", "second"]


@pytest.mark.integration
def test_a_lock_that_stays_held_is_no_hang(farm, build):
    install(farm, build("-DLOCKED"), b"plain", NULL)
    done = run(farm, 100)
    assert functions(farm) == ["read_null"]
    assert "continuing proved unreliable" in done.stdout


@pytest.mark.integration
@pytest.mark.core
def test_a_crash_that_needs_earlier_inputs_is_flaky(farm, build):
    install(farm, build(), b"wWw!", b"wWw!!")
    run(farm, 4)
    assert any(
        "wear_out" in it["title"] and it["state"] == "flaky" for it in farm.said("CrashFound")
    )


@pytest.mark.integration
@pytest.mark.parametrize("has_library", [True, pytest.param(False, marks=pytest.mark.nightly)])
def test_a_pause_is_no_hang(farm, build, request, has_library):
    if not has_library:
        request.getfixturevalue("without_library")
    install(farm, build("-DFIXED", "-DSLOW"), b"plain")
    process = farm.start("run", "./commands", "-timeout=1", "--jobs", "1", "--executions", "2000")
    while process.poll() is None and not (farm.journals() and farm.said("JobReady")):
        farms.pause(0.05)
    group = farm.said("JobStarted")[0]["pid"]
    os.killpg(group, signal.SIGSTOP)
    farms.pause(3.5)
    os.killpg(group, signal.SIGCONT)
    assert farms.finish(process, 0).code == 0


@pytest.mark.nightly
@pytest.mark.usefixtures("without_library")
def test_a_slow_corpus_is_sampled_after_crashes(farm, build):
    install(farm, build("-DSLOW"), *(b"seed %d" % number for number in range(300)))
    assert run(farm, 1500).code == 1
    (log,) = farm.home.glob("runs/*/jobs/*/0/log.txt")
    text = log.read_text(errors="replace")
    assert text.count("inputs/sample") > text.count("inputs/kept")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("flag", "message"),
    [
        ("-DSTART=abort()", "ends before it runs an input"),
        ("-DEMPTY", "fails on the empty input"),
        ("-fno-sanitize-coverage=inline-8bit-counters,pc-table", "records no coverage"),
    ],
)
@pytest.mark.usefixtures("without_library")
def test_a_binary_that_cannot_be_fuzzed_gets_one_message(farm, build, flag, message):
    install(farm, build(flag), b"plain")
    done = run(farm, 100)
    assert done.code != 0
    assert message in done.stdout + done.stderr


@pytest.mark.nightly
def test_failing_seeds_alone_do_not_end_the_run(farm, build):
    install(farm, build("-DEMPTY"), NULL)
    assert run(farm, 500).code == 1
    assert farm.said("JobFinished")[0]["executions"] == 500


@pytest.mark.integration
@pytest.mark.core
def test_pruning_keeps_the_coverage(farm, build):
    install(farm, build("-DFIXED"), b"plain")
    assert run(farm, 300).code == 0
    (corpus,) = farm.home.glob("corpus/libfuzzer/fuzz*")
    for number in range(100):
        data = b"the same path %d" % number
        (corpus / hashlib.sha256(data).hexdigest()).write_bytes(data)
    done = farm.fuzz("corpus", "prune", "./commands")
    assert done.code == 0, done.stderr
    assert 0 < len([*corpus.iterdir()]) < 10
    for number in range(100):
        data = b"the same path again %d" % number
        (corpus / hashlib.sha256(data).hexdigest()).write_bytes(data)
    before = set(corpus.iterdir())

    def is_pruned():
        return len(before.intersection(corpus.iterdir())) < 10

    farm.hunt("run", "./commands", "--jobs", "1", "--minutes", "4", until=is_pruned)
    assert is_pruned()
