"""Both implementations of the platform interface give the same answers about real processes."""

import contextlib
import os
import shlex
import signal
import socket
import subprocess
import sys

import pytest

from fuzzfarm.targets.support.platform import linux, portable
from fuzzfarm.targets.support.processes import waits

ON_LINUX = pytest.mark.skipif(sys.platform != "linux", reason="it needs Linux")


@pytest.fixture(
    params=[pytest.param(it, marks=ON_LINUX) for it in ("linux", "conda")] + ["portable"]
)
def host(request, monkeypatch):
    for name in ("memfd_create", "pidfd_open") if request.param == "conda" else ():
        monkeypatch.delattr(os, name, raising=False)
    return portable if request.param == "portable" else linux


@contextlib.contextmanager
def started(script, **options):
    command = ["sh", "-c", script]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, process_group=0, **pipes, **options) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(OSError):
                os.killpg(process.pid, signal.SIGKILL)


def soon(condition):
    return any(condition() for _ in waits.polls(30))


def test_a_file_in_memory_holds_what_was_written(host):
    with os.fdopen(host.memory_file("test"), "wb", buffering=0) as file:
        file.write(b"abc")
        assert os.pread(file.fileno(), 9, 0) == b"abc"
        assert not os.get_inheritable(file.fileno())


def test_an_exit_is_seen_and_the_process_is_not_reaped(host):
    with started("read _; exit 7") as process, contextlib.closing(host.exit_of(process.pid)) as end:
        assert not end.wait(0.01)
        process.stdin.close()
        assert end.wait(60)
        assert process.wait() == 7
    assert (host.status(process.pid), host.resident_bytes(process.pid)) == (None, 0)


def test_the_family_and_the_state_of_a_process_are_known(host):
    with started("sh -c 'sleep 60 & echo $!; wait'; true") as process:
        sleeper = int(process.stdout.readline())
        (child,) = host.children(process.pid)
        assert host.descendants(process.pid) == [child, sleeper]
        found = host.status(sleeper)
        assert (found.parent, found.group) == (child, process.pid)
        assert soon(lambda: host.states([sleeper]) == {"S"})
        assert host.resident_bytes(sleeper) > 0
        os.kill(sleeper, signal.SIGSTOP)
        assert soon(lambda: host.status(sleeper).state == "T")


# The tagged process is Python, because macOS hides the environment of its shell.
STARTER = "import os, sys, time; sys.stdin.read(); os.system(sys.argv[1]); time.sleep(600)"


@pytest.mark.integration
@pytest.mark.parametrize("ending", ["wait", "exit"], ids=["descendant", "orphan"])
def test_a_tag_reaches_a_process_without_an_environment(host, ending):
    command = [sys.executable, "-c", STARTER, f"env -i sleep 600 & echo $!; {ending}"]
    tag = int.from_bytes(os.urandom(7)) | 1 << 56
    variables = os.environ | host.child_variables(tag)
    with (
        started(f"exec {shlex.join(command)}", env=variables) as process,
        started("read _") as other,
    ):
        host.tag(process.pid, tag)
        process.stdin.close()
        with contextlib.closing(host.exit_of(int(process.stdout.readline()))) as end:
            subprocess.run([sys.executable, *host.sweeper(tag)], check=True)
            assert end.wait(60)
        assert (process.wait(), other.poll()) == (-signal.SIGKILL, None)


def test_a_listener_belongs_to_its_process(host):
    with socket.create_server(("127.0.0.1", 0)) as listener, started("read _") as other:
        port = listener.getsockname()[1]
        assert host.serves_alone([os.getpid()], port)
        assert not host.serves_alone([other.pid], port)


def test_descriptors_are_listed_counted_and_named(host, tmp_path):
    meter = host.usage_meter()
    before, counted = host.descriptors(), meter()[1]
    with (tmp_path / "file").open("w") as file:
        assert host.descriptors() - before == {file.fileno()}
        assert meter()[1] == counted + 1
        assert os.path.realpath(host.path_of(file.fileno())) == os.path.realpath(file.name)


def test_a_folder_is_entered_whatever_its_permissions_but_a_link_is_not(host, tmp_path):
    (tmp_path / "closed").mkdir(0)
    (tmp_path / "link").symlink_to("closed")
    with pytest.raises(OSError):
        host.enter_folder(str(tmp_path / "link"), None)
    os.close(host.enter_folder(str(tmp_path / "closed"), None))
    assert (tmp_path / "closed").stat().st_mode & 0o777 == 0o700


def test_queued_data_is_read_after_receiving_has_stopped(host):
    ours, theirs = socket.socketpair()
    with ours, theirs:
        theirs.send(b"request")
        host.stop_receiving(ours)
        assert ours.recv(99) == b"request"
        with contextlib.suppress(BlockingIOError):
            assert ours.recv(99) == b""
