"""A project's servers are selected by name, and a malformed entry is reported in one line."""

from __future__ import annotations

import pathlib

import pytest

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError

STAGING = '[tool.fuzzfarm.servers.staging]\ntarget = "kv"\naddress = "127.0.0.1:6400"\n'


@pytest.fixture
def project(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path / "pyproject.toml"


def test_a_server_is_selected_by_its_name(project: pathlib.Path) -> None:
    project.write_text(STAGING + 'database = 3\npassword = "NOT_SET_ANYWHERE"\n')
    (item,) = select(["kv:agree@staging"], discover())
    assert item.name == "kv:agree@server://staging"
    assert select(["kv:agree@tcp://localhost:6400"], discover())[0].name == item.name
    entry = attached_servers.at("127.0.0.1:6400", "kv")
    assert entry is not None
    assert (entry.database, attached_servers.at("127.0.0.1:6400", "path")) == (3, None)
    with pytest.raises(FarmError, match="variable NOT_SET_ANYWHERE is not set"):
        entry.secret()


@pytest.mark.parametrize("written", ["127.0.0.1:6400", "LocalHost:6400", "[::1]:06400"])
def test_every_spelling_of_an_address_has_its_settings(project: pathlib.Path, written: str) -> None:
    project.write_text(STAGING.replace("127.0.0.1:6400", written) + "database = 3\n")
    for address in ("127.0.0.1:6400", "localhost:6400", "[::1]:6400"):
        assert attached_servers.at(address, "kv").database == 3
    assert (
        attached_servers.at("127.0.0.2:6400", "kv")
        is attached_servers.at("127.0.0.1:6401", "kv")
        is None
    )


def test_a_server_never_gets_the_database_of_another_entry(project: pathlib.Path) -> None:
    project.write_text(STAGING + STAGING.replace("staging", "scratch") + "database = 3\n")
    items = select(["kv:agree@staging", "kv:agree@scratch"], discover())
    assert [it.subject.described.settings["server"]["database"] for it in items] == [0, 3]


@pytest.mark.parametrize("value", ['"hunter24711"', "24711"])
def test_a_password_written_in_place_of_its_variable_is_not_repeated(
    project: pathlib.Path, value: str
) -> None:
    project.write_text(f"{STAGING}password = {value}\n")
    with pytest.raises(FarmError, match="environment variable") as caught:
        attached_servers.entries()["staging"].secret()
    assert "24711" not in str(caught.value)


def test_a_command_may_have_an_empty_argument(project: pathlib.Path) -> None:
    project.write_text('[tool.fuzzfarm.servers.a]\ntarget = "kv"\ncommand = ["x", "--save", ""]')
    assert attached_servers.entries()["a"].command == ("x", "--save", "")


def test_other_targets_do_not_know_the_server(project: pathlib.Path) -> None:
    project.write_text(STAGING)
    with pytest.raises(FarmError, match="has another target: select kv@staging"):
        select(["path@staging"], discover())


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (
            STAGING + "datebase = 3\n",
            "has the unknown key 'datebase': use target, address, ",
        ),
        (STAGING + 'database = "3"\n', "database = '3' has the wrong type: give a number"),
        (
            '[tool.fuzzfarm.servers.staging]\ntarget = "kv"\n',
            'for example, target = "kv" and address',
        ),
        (STAGING.replace('"kv"', '"KV"'), 'target = "KV" is unknown: write "kv"'),
        (STAGING.replace(":6400", ""), "address must be HOST:PORT"),
        (STAGING + 'backend = ["", "x"]', "has the wrong type"),
        (STAGING + 'backend = "postgres"', 'is unknown: write "postgresql", or a command'),
        (STAGING + 'setup = ["true"]', "setup does not run for a server at an address"),
        (STAGING + 'environment = {A = "{backend_url}"}', "{backend_url} has no value"),
        (STAGING + 'files = {"../x" = ""}', "use relative names"),
        ('[tool.fuzzfarm]\nservers = "x"\n', "must be a table"),
        (
            '[tool.fuzzfarm.servers]\nstaging = "127.0.0.1:1"\n',
            "must be a table with the keys target",
        ),
    ],
)
def test_a_malformed_entry_is_reported(project: pathlib.Path, text: str, expected: str) -> None:
    project.write_text(text)
    with pytest.raises(FarmError, match=expected):
        select(["kv@staging"], discover())
