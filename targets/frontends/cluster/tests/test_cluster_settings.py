"""The table of a cluster selects a job, and each mistake in it gets one line."""

from __future__ import annotations

import pathlib
import re

import pytest

from fuzzfarm.harness.engines.server_digest import cluster_digest
from fuzzfarm.harness.output.job_names import shortened
from fuzzfarm.targets.discovery import registry
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.cluster import describing
from fuzzfarm.targets.support.errors import FarmError

PAGE = pathlib.Path(__file__).resolve().parents[4] / "docs/guides/test-a-cluster.md"
GOOD = {"command": '["./server"]', "client": '"resp://{address}:1"', "promises": '["durable"]'}


@pytest.fixture
def write(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def write(**changes):
        lines = [f"{key} = {value}" for key, value in (GOOD | changes).items() if value]
        (tmp_path / "pyproject.toml").write_text("\n".join(["[tool.fuzzfarm.clusters.a]", *lines]))

    return write


@pytest.mark.usefixtures("write")
@pytest.mark.parametrize("text", ["cluster@mine", "cluster", "cluster:faults@cluster://mine"])
def test_the_example_of_the_manual_selects_one_job(tmp_path, text):
    table = re.search(r"```toml\n(.*?)```", PAGE.read_text(), re.DOTALL)[1]
    (tmp_path / "pyproject.toml").write_text(table)
    (job,) = select([text], registry.discover(names={"cluster"}))
    assert shortened([job.name]) == {job.name: "cluster:faults@mine"}
    assert job.subject.described.project == "cluster mine"
    assert job.corpus == "faults-mine"


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"command": ""}, "it has no command"),
        ({"promises": ""}, "it has no promises"),
        ({"promises": '["durabel"]'}, 'write "durable"'),
        ({"faults": '["oneway"]'}, 'write "one-way"'),
        ({"client": ""}, '"durable" needs a client'),
        ({"promises": '["membership"]'}, "needs a `members` command"),
        ({"promises": '["one-leader"]', "client": ""}, "needs a `leader` command"),
        ({"command": '["a", "{adress}"]'}, "unknown placeholder {adress}: use {address}"),
        ({"command": '["a", "--port={port}"]'}, "write a number"),
        ({"client": '"resp://127.0.0.1:6379"'}, "host must be {address}"),
        ({"client": '"mysql://{address}@localhost:1/a"'}, "host must be {address}"),
        ({"client": '"http://{address}:1"'}, "unknown form"),
        ({"nodes": "0"}, "out of range"),
        ({"limits": '{ durable = "long" }'}, "is not a time"),
        ({"limits": "{ durabel = 3 }"}, 'write "durable"'),
        ({"node": "3"}, "unknown key 'node'"),
    ],
)
def test_a_mistake_gets_one_line(write, changes, message):
    write(**changes)
    with pytest.raises(FarmError, match=re.escape(message)) as raised:
        describing.entry_named("a")
    assert "\n" not in str(raised.value)


def test_the_braces_of_other_languages_are_no_placeholders(write):
    write(command="""["sh", "-c", "echo ${HOME} | awk '{print}'", "%{http_code}", "{{end}}"]""")
    assert describing.own_selections() == ("cluster@a",)


def test_the_digest_follows_the_programs_and_the_settings(write, tmp_path):
    def digest(program, **changes):
        (tmp_path / "server").write_bytes(b"\x7fELF" + program)
        write(**changes)
        return cluster_digest(describing.entry_named("a"))

    assert digest(b"1") == digest(b"1")
    assert len({digest(b"1"), digest(b"2"), digest(b"1", nodes="5")}) == 3
