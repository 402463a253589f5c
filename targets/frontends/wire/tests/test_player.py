"""The client of `wire` gets along with servers of different habits."""

from __future__ import annotations

import contextlib
import json
import pathlib
import sys

import pytest

from fuzzfarm.harness.revisions.gate.tests.test_old_crashes import committed
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.launcher import open_server
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.wire import dialogs
from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, SEND, Message
from fuzzfarm.targets.toolkit.wire.player import Player
from fuzzfarm.targets.toolkit.wire.server import Server

DESK = str(pathlib.Path(__file__).with_name("desk.py"))


def desk(*habits, **settings):
    command = (sys.executable, "-S", DESK, "{port}", *habits)
    server = open_server(ServerSettings("desk", "wire", command=command, **settings))
    return contextlib.closing(Player(server))


def play(player, *lines):
    return player.play(dialogs.write(Message(SEND, line) for line in lines))


def replies(exchange):
    return b"".join(exchange.connections[0].received)


@pytest.mark.integration
def test_a_server_that_greets_and_rejects_early_input_gets_every_message():
    with desk("strict") as player:
        for _ in range(3):
            exchange = play(player, b"open\n", b"store a\n")
            assert replies(exchange) == b"hello\ndone open\ndone store\n"


def test_a_close_right_after_a_send_does_not_wait():
    hasty = dialogs.write([Message(SEND, b"open\n"), Message(CLOSE)])
    with desk("strict") as player:
        assert any(replies(player.play(hasty)) == b"hello\n" for _ in range(20))


def test_a_death_is_a_failure_and_a_clean_exit_is_not():
    with desk() as player:
        assert play(player, b"halt\n").is_void
        with pytest.raises(ServerFailure) as caught:
            play(player, b"open\n", b"sto", b"re 123456789\n")
        assert "the drawer is full" in caught.value.output
        assert replies(play(player, b"open\n")) == b"done open\n"


@pytest.mark.integration
def test_a_connection_that_the_server_holds_is_marked():
    with desk() as player:
        assert not any(play(player, b"open\n").is_held for _ in range(60))
        assert play(player, b"hold\n").is_held


def test_the_placeholder_is_sent_as_the_password(monkeypatch):
    monkeypatch.setenv("DESK_PASSWORD", "dummy-4711")
    environment = {"DESK_PASSWORD": "dummy-4711"}
    with desk(password="DESK_PASSWORD", environment=environment) as player:
        assert replies(play(player, b"login {password}\n")) == b"welcome\n"


@pytest.mark.integration
def test_a_server_that_spins_hangs():
    with desk("spins") as player, pytest.raises(ServerFailure, match="hangs"):
        play(player, b"spin\n")


@pytest.mark.integration
@pytest.mark.parametrize("line", [b"jam\n", b"leave\n"])
def test_a_server_that_stops_answering_fails_and_is_restarted(line):
    with desk("jams") as player:
        play(player, line)
        with pytest.raises(ServerFailure, match="answers no client"):
            play(player, b"open\n")
        assert replies(play(player, b"open\n")) == b"done open\n"


@pytest.mark.integration
@pytest.mark.parametrize("line", [b"wait\n", b"nap\n"])
def test_a_blocking_command_and_a_short_pause_are_no_failures(line):
    with desk("jams") as player:
        play(player, b"open\n")
        pid = player.server.pid
        assert not play(player, line).is_void
        assert (replies(play(player, b"open\n")), player.server.pid) == (b"done open\n", pid)


@pytest.mark.integration
def test_the_server_of_a_users_check_must_keep_answering_too():
    server = Server(lambda port: [sys.executable, "-S", DESK, str(port), "jams"])
    try:
        for line in (b"open\n", b"wait\n", b"jam\n"):
            play(server, line)
        with pytest.raises(ServerFailure, match="answers no client"):
            play(server, b"open\n")
    finally:
        server.stop()


@pytest.mark.nightly
def test_a_run_stores_the_inputs_that_block_a_server(tmp_path):
    command = json.dumps([sys.executable, "-S", DESK, "{port}", "jams"])
    settings = f'[tool.fuzzfarm.servers.desk]\ntarget = "wire"\ncommand = {command}\n'
    seeds = {f"seeds/{number}": line for number, line in enumerate(["jam\n", "open\n", "jam\n\n"])}
    farm = committed(tmp_path, {"pyproject.toml": settings, **seeds})
    done = farm.fuzz("run", "wire@desk", "--seeds", "seeds", "--executions", "8", "--jobs", "1")
    assert (done.code, "answers no client" in done.stdout) == (1, True), done
    (crash,) = farm.crashes
    assert farm.fuzz("replay", crash).code == 1
