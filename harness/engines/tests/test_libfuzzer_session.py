"""A binary's output and its count of executions arrive separately, in any order."""

import os
import types

from fuzzfarm.harness.engines.libfuzzer.session import BinarySession


def test_a_binary_that_starts_during_a_read_does_not_seem_to_lack_coverage():
    shared = types.SimpleNamespace(executions=0)
    outputs = iter([b"", b"INFO: Seed: 1\nINFO: Loaded 1 modules\n"])

    def read():
        shared.executions += 1
        return next(outputs), []

    session = BinarySession(types.SimpleNamespace(pid=os.getpid(), read=read), shared)
    session.read()
    assert (session.has_executed, session.has_coverage) == (False, False)
    session.read()
    assert (session.has_executed, session.has_coverage) == (True, True)
