"""A run's events on disk."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from fuzzfarm.harness.events.event_log import NAME, Journal
from fuzzfarm.harness.events.events import Envelope, Noticed, from_json
from fuzzfarm.harness.tests.farm import PATIENCE_S, ROOT

ENVELOPES = [
    Envelope("r", float(number), None, Noticed(f"line {number}\n ñ \udcff")) for number in range(3)
]


def test_events_are_on_disk_once_they_are_received(tmp_path: Path) -> None:
    """Another process can follow the event log, because every line is a whole event."""
    folder = tmp_path / "runs" / "r"
    with Journal(folder) as journal:
        assert journal.path == folder / NAME
        for count, envelope in enumerate(ENVELOPES, 1):
            journal.receive(envelope)
            lines = journal.path.read_text(encoding="utf-8").splitlines()
            assert [from_json(line) for line in lines] == ENVELOPES[:count]


def test_an_event_log_is_appended_to(tmp_path: Path) -> None:
    """Reopening the log loses nothing."""
    for envelope in ENVELOPES:
        with Journal(tmp_path) as journal:
            journal.receive(envelope)
    lines = (tmp_path / NAME).read_text(encoding="utf-8").splitlines()
    assert [from_json(line) for line in lines] == ENVELOPES


@pytest.mark.integration
def test_an_event_log_survives_the_death_of_its_writer(tmp_path: Path) -> None:
    """A received event is on disk even if the process is killed right afterwards."""
    code = (
        "import os, pathlib, signal, sys\n"
        "from fuzzfarm.harness.events.events import Noticed, Envelope\n"
        "from fuzzfarm.harness.events.event_log import Journal\n"
        "journal = Journal(pathlib.Path(sys.argv[1]))\n"
        "journal.receive(Envelope('r', 1.0, None, Noticed('last words')))\n"
        "os.kill(os.getpid(), signal.SIGKILL)\n"
    )
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-c", code, str(tmp_path)]
    done = subprocess.run(command, env=environment, timeout=PATIENCE_S, check=False)
    assert done.returncode == -signal.SIGKILL
    (line,) = (tmp_path / NAME).read_text(encoding="utf-8").splitlines()
    assert from_json(line).event == Noticed("last words")


def test_a_closed_event_log_rejects_events(tmp_path: Path) -> None:
    """Writing after the end is an error, because the event would otherwise be lost silently."""
    with Journal(tmp_path) as journal:
        pass
    with pytest.raises(ValueError):
        journal.receive(ENVELOPES[0])
