"""A fork server imports a subject once, and forks the workers of all its jobs."""

from __future__ import annotations

import contextlib
import os
import pathlib
import signal
import sys
from collections.abc import Iterator
from typing import TypeVar

import pytest

from fuzzfarm.harness.engines.atheris.engine import WORKER
from fuzzfarm.harness.engines.python_program import PythonProgram
from fuzzfarm.harness.jobs.fork_servers import Fork, ForkServerProcess
from fuzzfarm.harness.jobs.tests.test_worker import gone, receive
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.tests.farm import PATIENCE_S, Example, write_project
from fuzzfarm.harness.workers.protocol.messages import Apart, Begun, Died, Ended, Ready
from fuzzfarm.harness.workers.protocol.spec import Spec

COUNTS = """
    import os, pathlib
    with open(pathlib.Path(__file__).with_name("imports"), "a") as imports:
        print(os.getpid(), file=imports)

    def make():
        return len
"""
DIES = COUNTS.replace("return len", "return lambda data: data == b'dies' and os.abort()")
THREADS = f"""{COUNTS}
    import threading
    threading.Thread(target=threading.Event().wait, daemon=True).start()
"""


Envelope = TypeVar("Envelope")
LATE = """
    import threading
    made = []

    def make():
        made.append(1)
        if len(made) > 1:
            threading.Thread(target=threading.Event().wait, daemon=True).start()
        return len
"""


@pytest.fixture
def prepared() -> Iterator[ForkServerProcess]:
    """Yield a fork server that has not loaded a subject yet."""
    made = ForkServerProcess(sys.executable)
    yield made
    made.close()


def begin(prepared: ForkServerProcess, project: pathlib.Path, name: str, job: str) -> Worker:
    """Start a worker on the example, with its own corpus."""
    folder = project / job
    (folder / "corpus").mkdir(parents=True)
    spec = Spec(
        job=job,
        package=f"examples.{name}",
        check="read",
        subject="own",
        folder=str(folder / "0"),
        corpus=str(folder / "corpus"),
        seeds=(str(project / "examples" / name / "corpus" / "seeds"),),
        sys_path=(str(project),),
    )

    def fork(path: pathlib.Path, fds: tuple[int, int, int]) -> Fork:
        return prepared.fork(WORKER, path, fds)

    return Worker(PythonProgram(WORKER, pathlib.Path(sys.executable)), spec, begin=fork)


@contextlib.contextmanager
def working(
    prepared: ForkServerProcess, project: pathlib.Path, *jobs: str
) -> Iterator[tuple[Worker, ...]]:
    """Yield one worker for each job on the project's only example, and stop them afterwards."""
    (name,) = (path.name for path in (project / "examples").iterdir() if path.is_dir())
    with contextlib.ExitStack() as stack:
        workers = []
        for job in jobs:
            workers.append(begin(prepared, project, name, job))
            stack.callback(workers[-1].close)
        yield tuple(workers)


def receive_until(worker: Worker, kind: type[Envelope]) -> Envelope:
    """Return the next message of that kind, and skip any others."""
    while True:
        for message in receive(worker):
            if isinstance(message, kind):
                return message


def imports(project: pathlib.Path, name: str) -> list[str]:
    return (project / "examples" / name / "imports").read_text().split()


@pytest.mark.integration
def test_a_subject_is_imported_once_for_all_jobs(
    prepared: ForkServerProcess, tmp_path: pathlib.Path
) -> None:
    """Each worker has its own process and process group."""
    project = write_project(tmp_path, {"counts": Example(COUNTS)})
    with working(prepared, project, "one", "two") as (one, two):
        receive_until(one, Ready)
        receive_until(two, Ready)
        assert imports(project, "counts") == [str(prepared.pid)]
        assert len({one.pid, two.pid, prepared.pid}) == 3
        assert (os.getpgid(one.pid), os.getpgid(two.pid)) == (one.pid, two.pid)
        one.ask_to_stop()
        assert one.wait(PATIENCE_S)
        assert receive_until(one, Ended).code == 0
        assert one.ended() == 0
        assert two.ended() is None


@pytest.mark.integration
def test_a_new_fork_continues_after_a_crash(
    prepared: ForkServerProcess, tmp_path: pathlib.Path
) -> None:
    """The new fork starts once it receives the inputs to avoid. Nothing is imported again."""
    example = Example(DIES, seeds=(b"dies",))
    project = write_project(tmp_path, {"counts": example})
    with working(prepared, project, "one") as (worker,):
        died = receive_until(worker, Died)
        assert died.code == -signal.SIGABRT
        assert worker.ended() is None
        worker.request({"inputs": [], "seeds": [], "seed": 2})
        assert receive_until(worker, Begun).pid != died.pid
        receive_until(worker, Ready)
        assert imports(project, "counts") == [str(prepared.pid)]


@pytest.mark.integration
@pytest.mark.core
def test_a_subject_with_threads_has_a_process_for_each_job(
    prepared: ForkServerProcess, tmp_path: pathlib.Path
) -> None:
    """A fork would lose the threads. Jobs that were requested too late go to another process."""
    project = write_project(tmp_path, {"threads": Example(THREADS)})
    with working(prepared, project, "one", "two") as (one, two):
        receive_until(one, Ready)
        assert one.pid == prepared.pid
        receive_until(two, Apart)
        assert two.ended() == 0
        with pytest.raises(ConnectionError):
            begin(prepared, project, "threads", "three")
        assert one.ended() is None


@pytest.mark.integration
def test_a_job_that_starts_threads_later_is_sent_elsewhere(
    prepared: ForkServerProcess, tmp_path: pathlib.Path
) -> None:
    """Running workers continue. After a crash, they too restart in a new process."""
    project = write_project(tmp_path, {"late": Example(LATE)})
    with working(prepared, project, "one", "two") as (one, two):
        receive_until(one, Ready)
        receive_until(two, Apart)
        assert two.ended() == 0
        with pytest.raises(ConnectionError):
            begin(prepared, project, "late", "three")
        assert one.ended() is None
        os.kill(one.pid, signal.SIGKILL)
        receive_until(one, Died)
        one.request({"seed": 2})
        assert one.ended() == 0


@pytest.mark.integration
def test_workers_end_with_their_prepared_process(
    prepared: ForkServerProcess, tmp_path: pathlib.Path
) -> None:
    """No process is left, however the fork server ends."""
    project = write_project(tmp_path, {"counts": Example(COUNTS)})
    with working(prepared, project, "one") as (worker,):
        receive_until(worker, Ready)
        os.kill(prepared.pid, signal.SIGKILL)
        assert gone(worker.pid, PATIENCE_S)
        assert worker.wait(PATIENCE_S)
        while worker.ended() is None:
            os.sched_yield()
        assert worker.ended() == -signal.SIGKILL


def test_the_reason_for_a_failed_start_is_in_the_log(tmp_path: pathlib.Path) -> None:
    """This holds even if the process ended before it had a job and a log file."""
    python = tmp_path / "python"
    python.write_text("#!/bin/sh\necho 'no such interpreter' >&2\nexit 7\n")
    python.chmod(0o755)
    project = write_project(tmp_path, {"counts": Example(COUNTS)})
    with (
        contextlib.closing(ForkServerProcess(str(python))) as prepared,
        working(prepared, project, "one") as (worker,),
    ):
        while worker.ended() is None:
            os.sched_yield()
        assert worker.ended() == 7
        assert "no such interpreter" in (worker.folder / "log.txt").read_text()
