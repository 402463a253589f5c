"""Descriptors for memory and processes are the same with and without Python's own functions."""

from __future__ import annotations

import os
import select
import subprocess

import pytest

from fuzzfarm.targets.support import descriptors


@pytest.fixture(autouse=True, params=[(), ("memfd_create", "pidfd_open")])
def _lacking(request, monkeypatch) -> None:
    for name in request.param:
        monkeypatch.delattr(os, name, raising=False)


def test_a_file_in_memory_holds_what_was_written() -> None:
    with os.fdopen(descriptors.of_memory("test"), "wb", buffering=0) as file:
        file.write(b"abc")
        assert os.pread(file.fileno(), 9, 0) == b"abc"
        assert not os.get_inheritable(file.fileno())


def test_the_end_of_a_process_is_seen() -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        fd = descriptors.of_process(process.pid)
        assert not select.select([fd], [], [], 0)[0]
    assert select.select([fd], [], [], 0)[0]
    os.close(fd)
    with pytest.raises(ProcessLookupError):
        descriptors.of_process(process.pid)
