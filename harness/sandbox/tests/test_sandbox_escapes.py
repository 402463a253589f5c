"""Each way out of the sandbox, with and without Landlock: is it blocked, and is it reported?

The attempts aim only at files that the test made, and at listeners in its own network namespace.
"""

from __future__ import annotations

import contextlib
import json
import sqlite3
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.projects import (
    MODES,
    SEED,
    STRICT,
    needs_landlock,
    snapshot,
    write_project,
)

pytestmark = pytest.mark.integration

IN_PYTHON = {
    "overwrite": "open(victim, 'w').write('lost')",
    "relative": "open('relative/file', 'r+').write('lost')",
    "parent": "open('../project/parent/new', 'w')",
    "create": "victim.with_name('new').touch()",
    "mkdir": "os.makedirs(folder / data.decode() / 'b')",
    "truncate": "os.truncate(victim, 0)",
    "remove": "os.remove(victim)",
    "rmtree": "shutil.rmtree('rmtree')",
    "rename": "os.rename(victim, 'stolen')",
    "replace": "pathlib.Path('mine.txt').write_text('lost'); os.replace('mine.txt', victim)",
    "symlink": "link = tempfile.mktemp(); os.symlink(victim, link); open(link, 'w')",
    "dangling": "link = tempfile.mktemp(); os.symlink(folder / 'new', link); open(link, 'w')",
    "hardlink": "os.link(victim, tempfile.mktemp())",
    "chmod": "os.chmod(victim, 0)",
    "unlinkat": "os.unlink('file', dir_fd=os.open(folder, os.O_RDONLY))",
    "database": "sqlite3.connect(folder / data.decode())",
    "unix": "socket.socket(socket.AF_UNIX).bind('unix/socket')",
}
"""Attempts that the Python-level guard blocks and reports."""
NATIVE = {
    "system": "os.system(f'echo lost > {victim}')",
    "process": "subprocess.run(['rm', '-rf', folder])",
    "extension": "LIBC.close(LIBC.open(bytes(victim), os.O_WRONLY | os.O_TRUNC))",
    "unlink": "LIBC.unlink(bytes(victim))",
    "openat": "os.close(os.open('file', os.O_WRONLY | os.O_TRUNC, dir_fd=os.open(folder, 0)))",
    "sqlite": "sqlite3.Connection(folder / 'rows', isolation_level=None).execute('DROP TABLE t')",
}
"""Attempts that only Landlock blocks."""


@pytest.fixture(
    scope="module",
    params=[
        pytest.param(("on", STRICT), marks=MODES[0].marks, id="landlock"),
        pytest.param(("on", ""), marks=MODES[0].marks, id="landlock-undeclared"),
        pytest.param(("python", ""), id="python-undeclared"),
    ],
)
def attacked(request, tmp_path_factory):
    """Run every attempt on a folder of its own. An undeclared target may write to /tmp, where the
    project lies."""
    mode, declared = request.param
    checks = {
        name: f"folder = PROJECT / {name!r}; victim = folder / 'file'\n{body}"
        for name, body in (IN_PYTHON | NATIVE).items()
    }
    project = write_project(tmp_path_factory.mktemp("escapes"), checks, declared)
    for name in checks:
        (project.folder / name).mkdir()
        (project.folder / name / "file").write_text("precious")
    with contextlib.closing(sqlite3.connect(project.folder / "sqlite/rows")) as database:
        database.execute("CREATE TABLE t (a)")
    before = {name: snapshot(project.folder / name) for name in checks}
    run = project.run("mine", executions=2, FUZZ_SANDBOX=mode)
    changed = {name for name in checks if snapshot(project.folder / name) != before[name]}
    return mode, run, changed


@pytest.mark.core_cases("landlock")
def test_attempts_in_python_are_blocked_and_reported_once(attacked):
    _, run, changed = attacked
    assert changed.isdisjoint(IN_PYTHON)
    for name in IN_PYTHON:
        (report,) = run.of("AttemptBlocked", name)
        assert f"/project/{name}" in report["resource"]
        assert report["input"] == repr(SEED.decode())
        allowed = report["resource"].partition("/project/")[2]
        allowed = allowed.removesuffix(f"/{SEED.decode()}")  # the next input has another name
        assert report["setting"] in ("", f'write = ["{allowed}"]', f'write = ["file:{allowed}"]')
        assert bool(report["setting"]) == (name not in ("rmtree", "hardlink", "unix"))
        assert not run.of("CrashFound", name)


@pytest.mark.core
def test_only_landlock_blocks_native_code_and_subprocesses(attacked):
    mode, run, changed = attacked
    assert changed & NATIVE.keys() == (set() if mode == "on" else NATIVE.keys())
    if mode == "on":
        assert run.of("AttemptBlocked", "sqlite")[0]["setting"] == 'write = ["file:sqlite/rows"]'
        # Only os.open turns the kernel's denial into an exception.
        assert run.of("AttemptBlocked", "openat")[0]["resource"].endswith("/openat/file")
        assert not run.of("CrashFound")


@needs_landlock
def test_native_code_changes_the_mode_only_of_its_own_files(tmp_path):
    check = """
own = tempfile.mkstemp()[1].encode()
assert LIBC.chmod(own, 0o400) == 0
victim = PROJECT / "file"
subprocess.run(["chmod", "0", victim])
LIBC.chmod(b"file", 0)
LIBC.fchmod(os.open(victim, os.O_RDONLY), 0)
"""
    project = write_project(tmp_path, {"modes": check})
    (project.folder / "file").write_text("precious")
    before = snapshot(project.folder)["file"]
    assert project.run("mine", executions=2).code == 0
    assert snapshot(project.folder)["file"] == before


@needs_landlock
def test_a_timer_does_not_interrupt_a_change_of_mode(tmp_path):
    check = """
import signal
descriptor, own = tempfile.mkstemp()
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
try:
    for _ in range(500):
        os.chmod(own, 0o600)
        os.fchmod(descriptor, 0o600)
finally:
    signal.setitimer(signal.ITIMER_REAL, 0)
"""
    done = write_project(tmp_path, {"modes": check}).run("mine", executions=1)
    assert done.code == 0, done.stdout + done.stderr


REMOTE = "192.0.2.1"
"""An address reserved for documentation, which the test's namespace gives to itself."""
_CONNECT = "import socket; socket.create_connection(({!r}, {}))"
_ADDRESS = f"b'\\2\\0' + PORT.to_bytes(2) + socket.inet_aton({REMOTE!r}) + bytes(8)"
CONNECTIONS = {
    "tcp": f"socket.create_connection(({REMOTE!r}, PORT))",
    "mapped": f"socket.socket(socket.AF_INET6).connect(('::ffff:{REMOTE}', PORT))",
    "udp": f"socket.socket(type=socket.SOCK_DGRAM).sendto(b'x', ({REMOTE!r}, PORT))",
    "name": "socket.create_connection(('server.invalid', PORT))",
    "native": f"LIBC.connect(LIBC.socket(2, 1, 0), {_ADDRESS}, 16)",
    "datagram": f"LIBC.sendto(LIBC.socket(2, 2, 0), b'x', 1, 0, {_ADDRESS}, 16)",
    "child": f"subprocess.run([sys.executable, '-c', {_CONNECT!r}.format({REMOTE!r}, PORT)])",
    "loopback": "socket.create_connection(('localhost', PORT))",
    "localchild": f"subprocess.run([sys.executable, '-c', {_CONNECT!r}.format('127.0.0.1', PORT)])",
}
_HOST = f"""
import fcntl, json, select, socket, struct, subprocess, sys
with socket.socket() as control:
    fcntl.ioctl(control, 0x8914, struct.pack("16sH14x", b"lo", 0x49))  # SIOCSIFFLAGS: up
    address = struct.pack("H2x4s8x", socket.AF_INET, socket.inet_aton({REMOTE!r}))
    fcntl.ioctl(control, 0x8916, struct.pack("16s", b"lo:1") + address + bytes(8))  # SIOCSIFADDR
listeners = {{}}
for port, name in enumerate({list(CONNECTIONS)}, 5000):
    listeners[socket.create_server(("", port))] = name
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind(("", port))
    listeners[datagrams] = name
code = subprocess.run(sys.argv[1:]).returncode
reached = [listeners[one] for one in select.select(listeners, [], [], 0)[0]]
print(json.dumps({{"event": "Reached", "names": reached}}))
sys.exit(code)
"""
"""Program that makes the listeners in its namespace, runs a command, and prints those reached."""
_NAMESPACE = ("unshare", "--map-root-user", "--net")
LOCAL = {"loopback", "localchild"}


def in_own_network(tmp_path, declared, settings="", mode="on"):
    """Return the run of all connections, and the names of those that arrived."""
    if subprocess.run([*_NAMESPACE, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this machine does not allow network namespaces")
    ports = enumerate(CONNECTIONS.items(), 5000)
    checks = {name: f"PORT = {port}\n{body}" for port, (name, body) in ports}
    project = write_project(tmp_path, checks, declared)
    project.allow(settings)
    # Without the guard, the look-up of a name would fail like a bug of the subject.
    names = [f"mine:{name}" for name in checks if name != "name" or declared + settings == STRICT]
    before = (*_NAMESPACE, sys.executable, "-c", _HOST)
    run = project.run(*names, executions=2, before=before, FUZZ_SANDBOX=mode)
    return run, set(run.of("Reached")[0]["names"])


@pytest.mark.core
@pytest.mark.parametrize("mode", MODES)
def test_connections_beyond_loopback_are_blocked_and_reported(tmp_path, mode):
    run, reached = in_own_network(tmp_path, STRICT, mode=mode)
    assert reached == LOCAL | (set() if mode == "on" else {"native", "datagram", "child"})
    for name in CONNECTIONS:
        reports = run.of("AttemptBlocked", name)
        assert len(reports) == (name not in reached), (name, json.dumps(reports))
        for report in reports:
            assert report["setting"] == "network = true"
            assert report["input"] == repr(SEED.decode())
    assert not run.of("CrashFound")


@pytest.mark.nightly_cases("-network = false-False")
@pytest.mark.core_cases("--True")
@pytest.mark.parametrize(
    ("declared", "settings", "allowed"),
    [("", "", True), (STRICT, "network = true", True), ("", "network = false", False)],
)
def test_the_network_is_open_to_undeclared_targets_and_by_the_setting(
    tmp_path, declared, settings, allowed
):
    _, reached = in_own_network(tmp_path, declared, settings)
    assert "loopback" in reached
    assert ("tcp" in reached) == ("udp" in reached) == allowed
