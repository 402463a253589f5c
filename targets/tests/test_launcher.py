"""The launcher starts, watches, restarts and removes real server processes."""

import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import sys

import pytest

from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import guardian, procfs
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.toolkit.servers import failures, launcher, reports, starting
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided
from fuzzfarm.targets.toolkit.world.process import free_port, listens

HERE = pathlib.Path(__file__).parent
PLAIN = (sys.executable, "-I", "-S", "-u", "line_server.py", "{port}")
LINE = " ".join(PLAIN)
WRAPPED = ("sh", "-c", f"setsid sleep 600 & {LINE}; exit $?")


@pytest.fixture
def launch():
    with contextlib.ExitStack() as stack:

        def opened(command=PLAIN, **settings):
            entry = ServerSettings("mine", project=str(HERE), command=command, **settings)
            server = launcher.open_server(entry)
            stack.callback(server.stop)
            return server

        yield opened


def ask(server, word, timeout_s=60):
    with server.watch(), socket.create_connection(server.address, timeout_s) as client:
        client.sendall(word)
        assert client.recv(16) == b"ok\n"


def eventually(holds):
    return any(holds() for _ in waits.polls(60))


def test_a_dead_server_is_reported_and_starts_again_with_an_empty_folder(launch):
    server = launch()
    pid = server.pid
    (server.folder / "data").touch()
    with pytest.raises(ServerFailure, match="exit code 1") as caught:
        ask(server, b"raise")
    assert "KeyError: 'absent'" in caught.value.output
    ask(server, b"hello")
    assert server.pid != pid
    assert list(server.folder.iterdir()) == []


@pytest.mark.parametrize("ending", ["exit $?", "true", "kill 0"])
def test_a_wrapper_hides_neither_the_server_nor_its_signal(launch, ending):
    server = launch(("sh", "-c", WRAPPED[-1].replace("exit $?", ending)))
    assert b"\0line_server.py\0" in pathlib.Path(f"/proc/{server.pid}/cmdline").read_bytes()
    family = guardian.descendants(int(guardian.status(str(server.pid))[1]))
    with pytest.raises(ServerFailure) as caught:
        ask(server, b"abort")
    assert caught.value.code == -signal.SIGBUS
    assert len(family) == 2
    assert not any(map(procfs.is_alive, family))


def test_a_forked_worker_that_dies_is_a_failure(launch):
    with pytest.raises(ServerFailure, match=failures.LOST_WORKER):
        ask(launch((*PLAIN, "--fork")), b"abort")


def test_a_logged_exception_is_a_failure_without_a_restart(launch):
    server = launch()
    pid = server.pid
    with pytest.raises(ServerFailure, match=failures.REPORTED):
        ask(server, b"survive")
    ask(server, b"hello")
    assert server.pid == pid


def test_a_client_that_hangs_up_is_no_bug_of_the_server():
    traceback = 'Traceback (most recent call last):\n  File "a.py", line 1, in f\n{}: [Errno 32]\n'
    assert not reports.shows_bug(traceback.format("BrokenPipeError"))
    assert reports.shows_bug(traceback.format("BrokenPipeError") + traceback.format("OSError"))
    assert not reports.shows_bug("unknown command 'panicked at' AddressSanitizer\n")


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM, signal.SIGSTOP])
def test_a_signal_from_outside_is_undecided(launch, number):
    server = launch(WRAPPED)
    os.kill(server.pid, number)
    with pytest.raises(Undecided):
        ask(server, b"hello", timeout_s=0.1)
    ask(server, b"hello")


@pytest.mark.integration
def test_a_busy_server_hangs(launch):
    server = launch()
    with pytest.raises(ServerFailure, match=failures.HUNG):
        ask(server, b"spin", timeout_s=0.1)
    ask(server, b"hello")


def test_memory_is_limited(launch):
    with pytest.raises(ServerFailure, match=failures.TOO_BIG):
        ask(launch(memory_mib=100), b"grow")


@pytest.mark.integration
def test_the_log_of_a_chatty_server_stays_small(launch):
    server = launch()
    ask(server, b"chat chat chat")
    log = pathlib.Path(f"/proc/{server.pid}/fd/1")
    assert log.stat().st_size > 5 * guardian.KEPT_LOG_BYTES
    assert eventually(lambda: log.stat().st_blocks * 512 < 2 * guardian.KEPT_LOG_BYTES)


@pytest.mark.integration
def test_a_taken_port_is_replaced(launch, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as other:
        ports = [other.getsockname()[1]]
        monkeypatch.setattr(starting, "free_port", lambda: ports.pop() if ports else free_port())
        server = launch()
        assert server.address != other.getsockname()
        ask(server, b"hello")


@pytest.mark.parametrize(
    ("command", "line"),
    [
        (("./absent",), "absent: No such file or directory.: build or install it"),
        (("line_server.py",), "write ./line_server.py"),
        (("sh", "-c", "echo no licence; exit 1"), "no licence.: check that its command works"),
        (("sh", "-c", "sleep 600 &"), "went into the background"),
        (("sleep", "600"), "not ready after 1 s.*raise start_seconds"),
    ],
)
def test_a_failed_start_names_the_cause_and_the_fix(launch, command, line):
    with pytest.raises(MissingError, match=f"server mine did not start .*{line}"):
        ask(launch(command, start_seconds=1 if command[0] == "sleep" else 60), b"")


@pytest.mark.integration
def test_nothing_remains_after_the_owner_is_killed(tmp_path):
    code = f"""if True:
        import os, sys
        from fuzzfarm.targets.toolkit.servers import launcher, settings
        entry = settings.ServerSettings("mine", project={str(HERE)!r}, command={WRAPPED!r})
        server = launcher.open_server(entry)
        print(server.pid, flush=True)
        sys.stdin.read()
    """
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    variables = os.environ | {"TMPDIR": str(tmp_path)}
    with subprocess.Popen([sys.executable, "-c", code], env=variables, **pipes) as owner:
        server = int(owner.stdout.readline())
        family = guardian.descendants(owner.pid)
        owner.kill()
    assert server in family
    assert eventually(lambda: not any(map(procfs.is_alive, family)))
    assert list(tmp_path.iterdir()) == []


def test_a_signal_reaches_the_whole_tree():
    with contextlib.closing(ProcessTree()) as tree:
        tree.start(["sh", "-c", "setsid sleep 600 & echo up; wait"], os.environ, "/")
        assert eventually(lambda: tree.log.since(0) == b"up\n")
        tree.send(signal.SIGSTOP)
        assert eventually(lambda: procfs.states(tree.members()) == {"T"})
        tree.send(signal.SIGKILL)
        assert eventually(lambda: tree.exit_code() == -signal.SIGKILL and not tree.members())


def test_a_server_at_an_address_is_judged_by_its_log(tmp_path):
    port, log = free_port(), tmp_path / "log"
    with log.open("w") as output:
        process = subprocess.Popen([*PLAIN[:-1], str(port)], cwd=HERE, stderr=output)

    def is_up():
        with contextlib.suppress(OSError):
            return listens(port)

    try:
        assert eventually(is_up)
        entry = ServerSettings("mine", address=f"127.0.0.1:{port}", log=str(log))
        with pytest.raises(ServerFailure) as caught:
            ask(launcher.open_server(entry), b"survive")
        assert "ValueError" in caught.value.output
    finally:
        process.kill()
        process.wait()
