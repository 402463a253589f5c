"""A short run of each main built-in target, from the command line to the event log."""

import pytest

from fuzzfarm.harness.tests.farm import Farm, check_journal

EXECUTIONS = {
    "resp:parse": 300,
    "sql:total": 300,
    "path:total": 300,
    "mysql:packets": 300,
    "wasm:load": 300,
    "kv:machine": 5,
    "gossip:machine": 3,
    "scheduler:due": 5,
}
PARSER = """
class ProtocolError(Exception):
    pass

def parse(data, at=0):
    if at == len(data):
        return None
    kind = {42: "array", 36: "bulk"}[data[at]]  # the bug: any other first byte
    line, found, _ = data[at + 1 :].partition(b"\\r\\n")
    if not found:
        return None
    if not line.isdigit() or len(line) > 9 or (at and kind == "array"):
        raise ProtocolError(line)
    at += len(line) + 3
    if kind == "bulk":
        end = at + int(line)
        return (data[at:end], end + 2) if end + 2 <= len(data) else None
    items = []
    for _ in range(int(line)):
        if (parsed := parse(data, at)) is None:
            return None
        item, at = parsed
        items.append(item)
    return items, at
"""


@pytest.mark.parametrize(("check", "executions"), EXECUTIONS.items())
def test_the_reference_is_fuzzed_and_passes(check, executions, tmp_path):
    farm = Farm(tmp_path / "home", tmp_path)
    done = farm.fuzz("run", f"{check}@reference", "--executions", str(executions))
    assert (done.code, farm.crashes) == (0, {}), done.stdout + done.stderr
    check_journal(farm.events())
    (job,) = farm.said("JobFinished")
    assert job["executions"] >= executions
    assert job["edges"] > 0


def test_a_bug_in_a_users_parser_is_found_and_minimized(tmp_path):
    (tmp_path / "protocol.py").write_text(PARSER)
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm.subjects]\nresp = "protocol:parse"\n')
    farm = Farm(tmp_path / "home", tmp_path)
    done = farm.fuzz("run", "resp", "--executions", "200", "--jobs", "1")
    assert done.code == 1, done
    (crash,) = (name for name, found in farm.crashes.items() if "KeyError" in found["title"])
    assert farm.triage("minimize", crash).code == 0
    assert farm.crashes[crash]["state"] == "minimized"
    replayed = farm.fuzz("replay", crash)
    assert (replayed.code, "KeyError" in replayed.stdout) == (1, True)
    # One byte would raise the same error, but is no valid frame.
    assert '>>> parse(b"+a\\r\\n")' in farm.triage("show", crash).stdout
