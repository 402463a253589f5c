"""A harness gets only inputs that atheris could give it, under the flags that it has computed."""

import json

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.pyharness import capture, source
from fuzzfarm.targets.frontends.pyharness.settings import HarnessSettings

pytest.importorskip("atheris")

QUICK = ("--jobs", "1", "--executions")
DOCUMENTS = """
import json, os, random, sys
import atheris

def read(data):
    document = json.loads(data)
    os.path.exists(document["name"])
    if "!" in document["name"]:
        raise ValueError("a real bug")
    return document

def mutate(data, max_size, seed):
    name = json.loads(data)["name"] if data.strip() else "the first of many names"
    assert "!" not in name or "minimize" in os.environ, "libFuzzer mutates no failing input"
    name = atheris.Mutate(name.encode("latin-1"), 80).decode("latin-1").replace("\\0", "")
    return json.dumps({"name": name + "x" * random.Random(seed).choice((0, 0, 0, 9000))}).encode()

def feed(data):
    try:
        if data.strip():
            read(data)
    except ValueError:
        raise RuntimeError("unreadable") from None

atheris.Setup(sys.argv, feed, custom_mutator=mutate)
atheris.Fuzz()
"""
COMPUTED = """
import hashlib, os, sys, time
import atheris

def feed(data):
    if hashlib.md5(data).hexdigest() == hashlib.md5(WORD[::-1]).hexdigest():
        raise KeyError("word")
    if data == b"large":
        bytearray(300 << 20)
    if data == b"slow":
        start = time.process_time()
        while time.process_time() - start < float(os.environ["SLOW_S"]):
            pass

WORD = bytes(range(200, 212))
folder, seconds = os.path.dirname(__file__), os.environ["LIMIT_S"]
flags = ["-dict=" + folder + "/words.txt", f"-timeout={seconds}", "-rss_limit_mb=%d" % 100]
atheris.Setup(sys.argv + flags + ["-seed=" + str(5), "-verbosity=0"], feed)
atheris.Fuzz()
"""


def project(tmp_path, code, **variables):
    folder = tmp_path / "project"
    folder.mkdir()
    (folder / "pyproject.toml").write_text("")
    (folder / "fuzz_x.py").write_text(code)
    word = "".join(f"\\x{byte:x}" for byte in reversed(range(200, 212)))
    (folder / "words.txt").write_text(f'"{word}"\n')
    return Farm(tmp_path / "home", folder, variables=variables)


@pytest.mark.integration
def test_fuzzing_and_minimizing_use_only_what_a_custom_mutator_writes(tmp_path):
    farm = project(tmp_path, DOCUMENTS)
    done = farm.fuzz("run", "fuzz_x.py", *QUICK, "1500")
    assert done.code == 1, done.stderr
    (crash,) = farm.crashes
    path = farm.home / "crashes" / crash / "input"
    assert "!" in json.loads(path.read_bytes())["name"]

    # Malformed JSON has the same crash ID, and is shorter.
    farm.variables["minimize"] = "1"
    done = farm.triage("minimize", crash)
    assert done.code == 0, done.stderr
    assert json.loads(path.read_bytes()) == {"name": "!"}
    assert [*farm.crashes] == [crash]


@pytest.mark.nightly
def test_a_mutator_that_never_fits_is_blamed_on_the_harness(tmp_path):
    done = project(tmp_path, DOCUMENTS).fuzz("run", "fuzz_x.py", "-max_len=5", *QUICK, "30000")
    assert done.code == 2
    assert "custom mutator keeps returning more than max_size" in done.stderr


@pytest.mark.nightly
def test_computed_flags_apply_or_are_named(tmp_path):
    farm = project(tmp_path, COMPUTED, LIMIT_S="1", SLOW_S="3")
    (farm.project / "corpus").mkdir()
    for name in ("large", "slow"):
        (farm.project / "corpus" / name).write_text(name)
    done = farm.hunt("run", "fuzz_x.py", "--jobs", "1", "--minutes", "2", crashes=3)
    found = sorted((it["kind"], it["state"]) for it in farm.crashes.values())
    assert found == [(kind, "confirmed") for kind in ("exception", "hang", "memory")]
    assert "1 argument was left out (-seed=5)" in done.stdout


@pytest.mark.nightly
def test_a_replay_has_a_computed_timeout_that_is_above_the_default(tmp_path):
    farm = project(tmp_path, COMPUTED, LIMIT_S="40", SLOW_S="9")
    (farm.project / "slow").write_text("slow")
    assert farm.fuzz("replay", "fuzz_x.py", "slow").code == 0


def test_the_command_line_beats_setup_and_setup_beats_the_options_file(tmp_path):
    flags = {"timeout": 9, "max_len": 9}
    settings = HarnessSettings(path=str(tmp_path / "fuzz_x.py"), flags=flags, given=["timeout"])
    arguments = ["x", "-timeout=1", "-max_len=1", "--own", "-dict=gone", str(tmp_path), "-runs=3"]
    unused = ("-dict=gone, which does not exist", str(tmp_path), "-runs=3")
    assert capture.read_setup_flags(arguments, settings) == (
        {"timeout": 9, "max_len": 1},
        None,
        unused,
    )


def test_a_template_is_no_literal_flag(tmp_path):
    path = tmp_path / "fuzz_x.py"
    path.write_text('["-timeout=%d" % 1, "-max_len={}".format(2), "-only_ascii=1"]')
    assert source.read(path).flags == (("only_ascii", "1"),)
