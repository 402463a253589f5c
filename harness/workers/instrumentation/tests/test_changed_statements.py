"""Each changed statement is reported once, however and wherever it runs."""

import json

import pytest

from fuzzfarm.harness.workers.tests.test_children import python

LIBRARY = """\
import asyncio, concurrent.futures

POOL = concurrent.futures.ThreadPoolExecutor(1)
POOL.submit(int).result()

def endless():
    return endless()

def failing():
    try:
        int(
            "x"
        )
        print("never")
    finally:
        one = 1; two = 2

def threaded():
    def inner():
        return 1
    return POOL.submit(inner).result()

def lazy():
    def items():
        yield 1
        yield 2
        yield "never"
    async def work(source):
        await asyncio.sleep(0)
        return next(source), next(source)
    return asyncio.run(work(items()))

def unused(): return "never"
"""
SCRIPT = """
import contextlib, json, pathlib, sys
from fuzzfarm.harness.changes.focus import Tracer
from fuzzfarm.harness.changes.hunks import change_of
from fuzzfarm.harness.workers.instrumentation import changed_statements

sys.path.insert(0, sys.argv[1])
focus = change_of({pathlib.Path(sys.argv[1], "library.py"): b""}, ()).focus
changed_statements.follow_threads()
import library

reported = []
changed_statements.begin(focus.points, reported.extend)
run = changed_statements.watched(lambda name, module: getattr(module, name)())
for name in ("endless", "failing", "threaded") * 2:
    with contextlib.suppress(RecursionError, ValueError):
        run(name, library)
trace = Tracer(focus).trace(lambda: run("lazy", library))
missing = [point.line for index, point in enumerate(focus.points) if index not in reported]
print(json.dumps([reported, missing, len(trace.points)]))
"""


@pytest.mark.integration
@pytest.mark.core
def test_exactly_the_statements_that_run_are_reported(tmp_path):
    (tmp_path / "real").mkdir()
    (tmp_path / "real/library.py").write_text(LIBRARY)
    (tmp_path / "link").symlink_to("real")
    done = python(SCRIPT, str(tmp_path / "link"))
    assert done.returncode == 0, done.stderr
    reported, missing, traced = json.loads(done.stdout)
    assert len(reported) == len(set(reported))
    assert missing == [at for at, line in enumerate(LIBRARY.splitlines(), 1) if "never" in line]
    assert traced == 5
