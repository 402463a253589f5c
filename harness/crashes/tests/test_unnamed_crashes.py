"""A failure that no parser understands is called unnamed, and keeps one input for each variant."""

import json
import sys

import pytest

from fuzzfarm.harness.crashes import samples
from fuzzfarm.harness.crashes.samples import Sample
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.failures.masked import Scope
from fuzzfarm.harness.failures.native_reports import failure_from_output
from fuzzfarm.harness.failures.unnamed import Variety, is_unnamed
from fuzzfarm.harness.tests.farm import Farm, named
from fuzzfarm.harness.workers.servers import failure_of
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.toolkit.servers.failures import of_exit

STRIPPED = "==1==ERROR: AddressSanitizer: SEGV on unknown address 0x1\n    #0 0x1  (/srv/x+{:#x})\n"
SERVER = """
import os, socket, sys

with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as server:
    while True:
        with server.accept()[0] as client:
            try:
                if client.recv(99).startswith((b"RELEASE", b"PAGES")):
                    os._exit(3)
                client.send(b"ok\\n")
            except OSError:
                pass
"""


@pytest.mark.parametrize(
    ("code", "output", "expected"),
    [
        (-11, "", True),
        (1, "app.rb:3:in `release': undefined method `size' for nil\n", True),
        (1, STRIPPED.format(16), True),
        (-11, "==> t_list.c:90 'len > 0' is not true\n", False),
        (101, "thread 'main' panicked at src/db.rs:3:5:\nexplicit panic\n", False),
    ],
)
def test_the_title_states_that_nothing_names_a_failure(code, output, expected):
    failure = failure_of(of_exit(code, output))
    assert is_unnamed(failure) == title(failure, ()).startswith("unnamed ") == expected


def test_reports_without_symbols_differ_by_their_addresses():
    variety = Variety()
    reports = [(16, b"a"), (16, b"something else"), (32, b"a")]
    admitted = [
        variety.admits("", failure_from_output(STRIPPED.format(at)), it) for at, it in reports
    ]
    assert admitted == [True, False, True]


def test_the_smallest_input_of_each_sort_is_kept_in_any_order():
    inputs = [b"RELEASE", b"RELEASE 12 with junk", b"PAGES and more", b"PAGES"]
    for order in (inputs, inputs[::-1]):
        kept = samples.distinct(Sample(data, "") for data in order)
        assert [sample.data for sample in kept] == [b"PAGES", b"RELEASE"]
    many = (Sample(bytes([byte]) * 3, "") for byte in range(40))
    assert len(samples.distinct(many)) == samples.MOST


def test_a_sample_shows_no_secret(monkeypatch):
    monkeypatch.setenv("SHOP_TOKEN", secret := "k3y-8f2a91c4d7e6b5a0")
    monkeypatch.setattr(masking, "current", lambda: masking.of_project(None))
    kept = samples.without_secrets(
        [Sample(secret.encode(), ""), Sample(b"a", f"bad {secret}")], Scope()
    )
    assert kept == (Sample(b"a", "bad ***"),)


@pytest.mark.nightly
@pytest.mark.parametrize("command", ["verify", pytest.param("run", marks=pytest.mark.nightly)])
def test_an_unnamed_crash_is_fixed_only_when_all_its_samples_pass(tmp_path, command):
    farm = Farm(tmp_path / "home", tmp_path)
    (tmp_path / "server.py").write_text(SERVER)
    (tmp_path / "pyproject.toml").write_text(
        '[tool.fuzzfarm.servers.mine]\ntarget = "wire"\nseeds = "seeds"\n'
        f'command = [{json.dumps(sys.executable)}, "-S", "server.py", "{{port}}"]\n'
    )
    (tmp_path / "seeds").mkdir()
    for word in ("PAGES", "RELEASE", "HELLO"):
        (tmp_path / f"seeds/{word}.jsonl").write_text(json.dumps({"send": f"{word}\n"}) + "\n")
    run = ("run", "wire@mine", "--executions", "8", "--jobs", "1", "--seed", "1")
    done = farm.fuzz(*run)
    (crash,) = named(done)
    assert "so this crash may be several bugs" in done.stdout
    replay = farm.triage("show", crash).stdout.splitlines()[-1].split()
    assert replay[:2] == ["fuzz", "replay"]
    assert farm.fuzz(*replay[1:]).code == 1

    text = SERVER
    for word, state in (("PAGES", "confirmed"), ("RELEASE", "fixed")):
        (tmp_path / "server.py").write_text(text := text.replace(word, "\\xff" * 9))
        farm.triage("verify", crash, "--times", "1") if command == "verify" else farm.fuzz(*run)
        assert farm.crashes[crash]["state"] == state
        assert b"RELEASE" in (farm.home / "crashes" / crash / "input").read_bytes()
