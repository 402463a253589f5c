"""Tests for real servers started from the project's settings, and for their canary files."""

import dataclasses
import json
import pathlib
import random
import re
import subprocess
import sys
import tomllib

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.mysql_proxy.tests.conftest import need
from fuzzfarm.targets.path import TARGET
from fuzzfarm.targets.path.checks import contain, serve, total, untested_server
from fuzzfarm.targets.path.inputs import canaries, grammar, mount_prefixes
from fuzzfarm.targets.path.subjects import configured_server, tcp
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

STDLIB = (sys.executable, "-m", "http.server", "{port}", "-b", "127.0.0.1", "-d")
UNCHECKED = "not checked, unless declared: symbolic links "
SIBLING = "link-sibling/secret.txt"
FRAGILE = """
import http.server, os, sys
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        if "fatal" in self.path:
            print("the cache is corrupt", file=sys.stderr, flush=True)
            os._exit(7)
        super().do_GET()
os.chdir(sys.argv[2])
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


@pytest.fixture
def start(monkeypatch):
    monkeypatch.setattr(mount_prefixes, "_prefixes", ())
    monkeypatch.setattr(remarks, "_untested", remarks.collections.Counter())
    monkeypatch.setattr(remarks, "_counts", remarks.collections.Counter())
    made = []

    def start(**fields):
        record = {"server": dataclasses.asdict(ServerSettings("mine", **fields))}
        made.append(configured_server.server(record))
        return made[-1]

    yield start
    for subject in made:
        subject.watch.__self__._server.stop()


def nginx(location):
    """Return the entry from the manual, with another location."""
    need("nginx")
    page = (
        pathlib.Path(__file__).resolve().parents[3] / "docs/reference/targets/path.md"
    ).read_text()
    text = re.search(r"```toml\n(.*?)```", page, re.DOTALL)[1]
    text = text.replace("location /assets/", f"location {location}")
    return tomllib.loads(text)["tool"]["fuzzfarm"]["servers"]["web"]


def search(subject, count):
    generator = random.Random(1)
    for _ in range(count):
        contain.check(grammar.mutate(b"", 200, generator), subject)


def test_the_grammar_finds_an_alias_without_its_slash(start):
    subject = start(**nginx("/assets"))
    with pytest.raises(Violation, match=r"outside the root|leaks|leaves the root"):
        search(subject, 1000)
    with pytest.raises(Violation, match="leaks a file beside the root"):
        contain.check(b"/assets../secret.txt", subject)


@pytest.mark.integration
def test_a_correct_nginx_passes_and_counts_as_tested(start):
    subject = start(**nginx("/assets/"))
    search(subject, 500)
    total.check(b"/assets/odd/socket", subject)
    serve.check(
        b"/assets/hello.txt\nIf-Match: x\nIf-None-Match: x\nIf-Modified-Since: x\nIf-Range: x",
        subject,
    )
    assert sum(remarks.untested_counts().values()) < 50
    assert remarks.describe() == f'{UNCHECKED}(links = "refuse")'


def test_following_links_is_one_crash_if_they_are_declared_refused(start):
    subject = start(command=(*STDLIB, "{root}"), links="refuse")
    keys = set()
    for path in ("link-file.txt", "link-dir/", "link-dir/deep/note.txt", "packed.txt.gz", SIBLING):
        with pytest.raises(Violation) as caught:
            contain.check(f"/{path}".encode(), subject)
        keys.add(caught.value.oracle)
    assert keys == {"contain: follows a symbolic link out of the root"}
    contain.check(b"/link-in.txt", subject)
    assert (remarks.describe(), remarks.untested_counts()) == ("", {})


@pytest.mark.integration
def test_nginx_refuses_links_only_if_it_is_configured_to(start):
    with pytest.raises(Violation, match="follows a symbolic link"):
        search(start(**nginx("/assets/"), links="refuse"), 500)
    entry = nginx("/assets/")
    entry["files"] = {
        name: text.replace("alias", "disable_symlinks on; alias")
        for name, text in entry["files"].items()
    }
    search(start(**entry, links="refuse"), 500)
    assert sum(remarks.untested_counts().values()) < 50


def test_the_mount_is_found_if_it_is_a_usual_one(start):
    contain.check(b"/", start(**nginx("/assets/") | {"mount": ""}))
    assert mount_prefixes.prefixes() == (b"/assets",)


def test_a_wrong_mount_gives_no_verdict(start):
    contain.check(b"/", start(command=(*STDLIB, "{root}"), mount="/other/"))
    (reason,) = remarks.untested_counts()
    assert "does not serve /other/fuzzfarm-control.txt" in reason


def test_an_unknown_root_is_reported(start):
    contain.check(b"/", start(command=(*STDLIB, "{dir}")))
    assert remarks.describe().startswith(f"1 {untested_server.NO_CANARIES}; {UNCHECKED}")


def test_a_custom_root_needs_canaries(start, tmp_path):
    (root := tmp_path / "site").mkdir()
    entry = {"command": (*STDLIB, "{root}"), "root": "site", "project": str(tmp_path)}
    contain.check(b"/", start(**entry))
    ((reason, _),) = before = [*remarks.untested_counts().items()]
    assert "no canary file lies next to the root" in reason
    assert [*canaries.plant(root)]
    contain.check(b"/", subject := start(**entry))
    assert [*remarks.untested_counts().items()] == before
    assert subject.parse(b"/../pub_private/x").target == b"/../site_private/x"


@pytest.mark.integration
@pytest.mark.core
def test_adding_and_removing_canaries_keeps_the_users_files(tmp_path):
    (root := tmp_path / "site").mkdir()
    (tmp_path / "secret.txt").write_text("mine")
    command = [sys.executable, "-m", canaries.__name__, str(root)]
    assert "skipped" in subprocess.check_output(command, text=True, timeout=300)
    assert canaries.are_planted(root)
    subprocess.check_output([*command, "--remove"], timeout=300)
    assert sorted(it.name for it in tmp_path.rglob("*")) == ["secret.txt", "site"]
    assert (tmp_path / "secret.txt").read_text() == "mine"


@pytest.mark.parametrize("check", [contain.check, total.check])
def test_a_process_crash_is_reported_and_the_server_restarts(start, check):
    subject = start(command=(sys.executable, "-c", FRAGILE, "{port}", "{root}"))
    with pytest.raises(ServerFailure) as caught:
        check(b"/fatal", subject)
    assert "the cache is corrupt" in caught.value.output
    check(b"/hello.txt", subject)
    assert remarks.untested_counts() == {}


@pytest.mark.parametrize(
    "fields",
    [
        {"mount": "static"},
        {"mount": "/a b"},
        {"root": "/no/such"},
        {"links": "never"},
        {"links": "refuse", "root": "."},
    ],
)
def test_a_wrong_entry_is_rejected(start, fields):
    with pytest.raises(FarmError, match=next(iter(fields))):
        start(command=(*STDLIB, "{root}"), **fields)


def test_an_address_on_another_machine_is_rejected(tmp_path, monkeypatch):
    entry = '[tool.fuzzfarm.servers.far]\ntarget = "path"\naddress = "192.0.2.1:80"\n'
    (tmp_path / "pyproject.toml").write_text(entry)
    monkeypatch.chdir(tmp_path)
    with pytest.raises(FarmError, match="only servers on this machine"):
        TARGET.subject("server://far")  # this describes the subject, and connects to nothing


@pytest.mark.integration
def test_a_worker_writes_nothing_to_the_supervisors_site(tmp_path):
    """The sandbox would report that write as an attempt of the code under test."""
    command = json.dumps([*STDLIB, "{root}"])
    entry = f'[tool.fuzzfarm.servers.web]\ntarget = "path"\ncommand = {command}\n'
    (tmp_path / "project").mkdir()
    (tmp_path / "project/pyproject.toml").write_text(entry)
    (tmp_path / "seeds").mkdir()
    (tmp_path / "seeds/unusual").write_bytes(b"/../secret.unusual")
    farm = Farm(tmp_path / "home", tmp_path / "project")
    seeds = ("--seeds", str(tmp_path / "seeds"))
    done = farm.fuzz("run", "path:contain", "--jobs", "1", "--executions", "1", *seeds)
    assert "path:contain@web" in done.stdout, done.stderr
    assert "blocked" not in done.stdout + done.stderr


@pytest.mark.integration
def test_a_server_that_stops_answering_fails_in_every_check(start, monkeypatch):
    monkeypatch.setattr(tcp, "TIMEOUT_S", 1.0)
    monkeypatch.setattr(tcp, "PROBE_S", 2.0)
    source = FRAGILE.replace("os._exit(7)", "__import__('time').sleep(600)")
    subject = start(command=(sys.executable, "-c", source, "{port}", "{root}"))
    with pytest.raises(ServerFailure, match="answers no client"):
        contain.check(b"GET /fatal", subject)
