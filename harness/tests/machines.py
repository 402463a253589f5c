"""Simulated machines on a private network, for the tests of distributed runs.

Each machine has its own network, mount, PID and host name namespaces, and cannot see the folders of
the others. The bridge between them has a namespace too, so the real interfaces are never touched.
"""

import contextlib
import os
import pathlib
import signal
import subprocess

import psutil
import pytest

from fuzzfarm.harness.tests.farm import bytecode_settings
from fuzzfarm.targets.support.private_networks import NETWORK

IS_ROOT = os.geteuid() == 0
PATH = f"{os.environ['PATH']}:/usr/sbin:/sbin"
# `cat` holds the namespaces until its input closes, so they also end if the test is killed. As the
# first process of a machine, it reaps orphans by ignoring SIGCHLD.
HOLD = "echo ready; exec env --ignore-signal=CHLD cat"
SWITCH = f"ip link add bridge0 type bridge; ip link set bridge0 up; {HOLD}"
BOOT = f"""
mount -t tmpfs tmpfs "$(dirname "$1")"
mkdir "$1"
mount --no-canonicalize --bind . "$1"
hostname "$(basename "$1")"
ip link set lo up
{HOLD}
"""
NAMESPACES = ("--net", "--mount", "--uts", "--pid")


def _hold(command, folder):
    """Start a command that ends in HOLD. Raise OSError if it fails before that."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    process = subprocess.Popen(command, cwd=folder, env={"PATH": PATH}, text=True, **pipes)
    if (line := process.stdout.readline()) != "ready\n":
        raise OSError(line + process.communicate(timeout=60)[0])
    return process


def _entering(pid, *namespaces):
    user = () if IS_ROOT else ("--user", "--preserve-credentials")
    return ("nsenter", f"--target={pid}", *user, *namespaces)


def _ip(pid, *commands):
    command = [*_entering(pid, "--net"), "ip", "-batch", "-"]
    text = "\n".join(commands)
    subprocess.run(command, input=text, text=True, env={"PATH": PATH}, check=True, timeout=60)


class Machine:
    """One machine. Its folder has the same path inside and outside."""

    def __init__(self, switch, folder, number):
        self.name, self.folder, self.address = folder.name, folder, f"{NETWORK}.{number}"
        self._switch, self._port, self._started = switch, f"port{number}", []
        (folder / "tmp").mkdir(parents=True)
        self.variables = {"HOME": str(folder), "TMPDIR": str(folder / "tmp"), "PATH": PATH}
        self.variables |= bytecode_settings()
        unshare = ("unshare", *NAMESPACES, "--kill-child", "--mount-proc")
        boot = [*_entering(switch, "--net"), *unshare, "sh", "-ec", BOOT, "sh", folder]
        self._holder = _hold(boot, folder)
        (self._init,) = psutil.Process(self._holder.pid).children()
        self._namespace = pathlib.Path(f"/proc/{self._init.pid}/ns/pid").readlink()
        pair = f"link add {self._port} type veth peer name eth0 netns {self._init.pid}"
        _ip(switch, pair, f"link set {self._port} master bridge0 up")
        _ip(self._init.pid, f"address add {self.address}/24 dev eth0", "link set eth0 up")

    def prefix(self, cwd=None):
        """Return the words that run a command here, in a process group of its own."""
        entering = _entering(self._init.pid, *NAMESPACES)
        return (*entering, "setsid", "env", f"--chdir={cwd or self.folder}")

    def start(self, *command, **variables):
        """Start a command whose output goes to `log`."""
        with (self.folder / "log").open("a") as log:
            process = subprocess.Popen(
                [*self.prefix(), *command],
                env=self.variables | variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                process_group=0,
            )
        self._started.append(process)
        return process

    @property
    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    @property
    def is_busy(self):
        """Return whether a command from `start` is still running."""
        return any(process.poll() is None for process in self._started)

    def processes(self):
        """Return the command line of each live process here, by its ID outside."""
        found = {}
        for pid in set(psutil.pids()) - {self._init.pid}:
            with contextlib.suppress(OSError, psutil.Error):  # it has ended, or is not ours
                if pathlib.Path(f"/proc/{pid}/ns/pid").readlink() == self._namespace:
                    found[pid] = " ".join(psutil.Process(pid).cmdline())
        return {pid: command for pid, command in found.items() if command}

    def freeze(self):
        """Stop every process, as in a suspended virtual machine."""
        stopped = set()
        while running := set(self.processes()) - stopped:
            _signal(running, signal.SIGSTOP)
            stopped |= running

    def thaw(self):
        # nsenter stops itself when its child stops.
        waiting = [process.pid for process in self._started if process.poll() is None]
        _signal([*self.processes(), *waiting], signal.SIGCONT)

    def cut_off(self):
        """Drop all packets from and to this machine, without closing any connection."""
        _ip(self._switch, f"link set {self._port} nomaster")

    def reconnect(self):
        _ip(self._switch, f"link set {self._port} master bridge0")

    def kill(self):
        """Kill every process at once, which the kernel does when the first one ends."""
        if self._holder.returncode is None:
            self.thaw()
            self._holder.communicate(timeout=60)
            for process in self._started:
                process.wait(60)


def _signal(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


@contextlib.contextmanager
def network(folder):
    """Yield a function that adds a machine by name. Skip the test without namespaces."""
    with contextlib.ExitStack() as stack:
        machines = []

        def add(name):
            machines.append(Machine(switch.pid, folder / name, len(machines) + 1))
            stack.callback(machines[-1].kill)
            return machines[-1]

        try:
            user = () if IS_ROOT else ("--map-root-user",)
            switch = _hold(["unshare", *user, "--net", "sh", "-ec", SWITCH], "/")
            stack.callback(switch.communicate, timeout=60)
            add("probe").kill()
        except OSError as error:
            if os.environ.get("FUZZ_REQUIRE") == "all":
                raise
            pytest.skip(f"needs iproute2 and the permission to create namespaces: {error}")
        yield add
