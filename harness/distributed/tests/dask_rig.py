"""A real dask cluster with TLS on simulated machines, and a user who runs `fuzz` against it."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import sysconfig
import time

import psutil

from fuzzfarm.harness.distributed import scheduler_preload
from fuzzfarm.harness.tests import machines
from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT, Farm, finish, pause
from fuzzfarm.harness.tests.lean import FEW_PLUGINS
from fuzzfarm.targets.support import deadlines

PAGE = ROOT / "harness/distributed/DEPLOYMENT.md"
DASK = (sys.executable, "-m", "dask")
PRIVATE = ("--protocol", "tls", "--no-dashboard", "--dashboard-address", "127.0.0.1:0")


def recipe(heading, number=0):
    """Return a code block from a section of the deployment page."""
    section = PAGE.read_text(encoding="utf-8").split(f"\n## {heading}\n")[1]
    return re.findall(r"^```\w+\n(.*?)^```", section, re.DOTALL | re.MULTILINE)[number]


def make_certificates(folder):
    """Run the manual's commands, and return the folder that they fill."""
    folder.mkdir(parents=True, exist_ok=True)
    command = ["sh", "-ec", recipe("Certificates")]
    subprocess.run(command, cwd=folder, check=True, capture_output=True, timeout=LIMIT_S)
    return folder / "tls"


def tls_options(folder, role):
    files = {"ca-file": "ca.pem", "cert": f"{role}.pem", "key": f"{role}.key"}
    return tuple(f"--tls-{option}={folder / name}" for option, name in files.items())


def wait_for(condition, describe=lambda: ""):
    """Return the first true result of `condition`."""
    end_s = time.monotonic() + LIMIT_S
    while not (result := condition()):
        assert time.monotonic() < end_s, f"waited in vain: {describe()}"
        pause(0.1)
    return result


def fuzzing_processes(node):
    """Return the command lines of a node's processes other than dask's own."""
    own = re.compile(r"-m dask |/dask worker |from multiprocessing\.")
    return [command for command in node.processes().values() if not own.search(command)]


def kill_dask(node):
    """Kill only the dask worker of a node, and not its children."""
    (pid,) = [pid for pid, command in node.processes().items() if "-m dask " in command]
    psutil.Process(pid).kill()


def read_if_present(path):
    """Return the content of a file that a running node may have removed."""
    with contextlib.suppress(FileNotFoundError):
        return path.read_bytes()
    return b""


class Rig:
    """A scheduler, its nodes, and the user's machine with a project and a state directory."""

    def __init__(self, folder, add_machine):
        self.add_machine, self.nodes = add_machine, []
        self._certificates = make_certificates(folder / "authority")
        self.scheduler = self.machine("scheduler", "scheduler")
        self.address = f"tls://{self.scheduler.address}:8786"
        self.user = self.machine("user", "user")
        self.tls = tls_options(self.user.folder / "tls", "user")
        project = self.user.folder / "project"
        project.mkdir()
        prefix, variables = self.user.prefix(project), dict(self.user.variables)
        self.farm = Farm(project / ".fuzz", project, variables=variables, prefix=prefix)
        self.command = None

    def machine(self, name, role):
        """Add a machine that has the certificate of one role, and a folder for traces."""
        machine = self.add_machine(name)
        (machine.folder / "traces").mkdir()
        machine.variables["TRACES"] = str(machine.folder / "traces")
        machine.variables[deadlines.VARIABLE] = FEW_PLUGINS[deadlines.VARIABLE]
        (machine.folder / "tls").mkdir()
        for file in ("ca.pem", f"{role}.pem", f"{role}.key"):
            shutil.copy(self._certificates / file, machine.folder / "tls")
        return machine

    def start_scheduler(self):
        preload = f"--preload={scheduler_preload.__name__}"
        self._dask(self.scheduler, "scheduler", "scheduler", "--port=8786", preload)

    def add_node(self, name, *options, **variables):
        """Start a node with one core, without waiting for it."""
        node = self.machine(name, "node")
        options = (f"--name={name}", "--nthreads=1", "--memory-limit=0", "--no-nanny", *options)
        self._dask(node, "node", "worker", self.address, *options, **variables)
        self.nodes.append(node)
        return node

    def add_slurm_node(self, name):
        """Start a node with the manual's batch script, and the variables that Slurm would set."""
        node = self.machine(name, "node")
        variables = {"SLURM_JOB_ID": "7", "SLURM_CPUS_PER_TASK": "1", "HOME": str(node.folder)}
        variables["PATH"] = f"{sysconfig.get_path('scripts')}:{os.defpath}"
        node.start("sh", "-c", recipe("Slurm"), "node.sbatch", self.scheduler.address, **variables)
        self.nodes.append(node)
        return node

    def _dask(self, machine, role, *arguments, **variables):
        tls = tls_options(machine.folder / "tls", role)
        machine.start(*DASK, *arguments, f"--host={machine.address}", *PRIVATE, *tls, **variables)

    def wait_for_nodes(self):
        for node in self.nodes:
            wait_for(lambda node=node: "Registered to" in node.log or not self._is_up(node))
            assert "Registered to" in node.log, node.log + self.scheduler.log

    def _is_up(self, node):
        return node.is_busy and self.scheduler.is_busy

    def start(self, *arguments):
        """Start a `fuzz` command on the cluster, once all nodes have registered."""
        self.wait_for_nodes()
        self.command = self.farm.start(*arguments, "--distribute", self.address, *self.tls)

    def events(self, kind):
        """Return the events of one kind that the running command has logged so far."""
        logs = self.farm.journals()
        lines = logs[-1].read_text(encoding="utf-8").split("\n")[:-1] if logs else []
        return [event for event in map(json.loads, lines) if event["event"] == kind]

    def until(self, condition):
        """Wait for a condition, and fail if the command ends first."""
        wait_for(lambda: self.command.poll() is not None or condition(), self._interrupted)
        result = condition()
        assert result, self.finish()
        return result

    def _interrupted(self):
        self.send(signal.SIGINT)
        return self.finish()

    def send(self, number):
        """Send a signal to the command, which is the only child of nsenter."""
        (command,) = psutil.Process(self.command.pid).children()
        command.send_signal(number)

    def finish(self):
        return finish(self.command, time.monotonic())

    def wait_until_idle(self, *nodes):
        """Wait until only dask runs on these nodes, or on all. Return the seconds that it took."""
        began_s = time.monotonic()

        def left():
            return [line for node in nodes or self.nodes for line in fuzzing_processes(node)]

        wait_for(lambda: not left(), left)
        return time.monotonic() - began_s


@contextlib.contextmanager
def rig_in(folder):
    """Yield a rig on which nothing runs yet."""
    with machines.network(folder / "machines") as add_machine:
        rig = Rig(folder, add_machine)
        try:
            yield rig
        finally:
            rig.user.kill()
            if rig.command is not None and not rig.command.stdout.closed:
                rig.finish()
