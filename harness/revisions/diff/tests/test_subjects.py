"""`fuzz diff` and the gate show the changed results of a parser, which no rule can judge."""

import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.test_contract_runs import Project

pytestmark = pytest.mark.integration
OTHER_MARK = ('or "?"', 'or "%s"')
FEEDER = """
class subject:
    def __init__(self):
        self.buffer = b""

    def feed(self, data):
        self.buffer += data
        while found := frame(self.buffer, 0, 0):
            self.buffer = self.buffer[found[1] :]
            yield found[0]


def unused(data):"""
ASYNC_READER = """
async def subject(stream):
    header = await stream.readexactly(4)
    payload = await stream.readexactly(int.from_bytes(header[:3], "little"))
    return header[3], payload


def unused(stream):"""
AS_TUPLE = ("return items, at", "return tuple(items), at")
AS_LIST = ("return header[3], payload", "return [header[3], payload]")
CHANGES = {
    "function": ("sql", (), OTHER_MARK),
    "buffer": ("resp", (), AS_TUPLE),
    "generator": ("resp", ("def subject(data):", FEEDER), AS_TUPLE),
    "stream": ("reader", (), AS_LIST),
    "asyncio": ("reader", ("def subject(stream):", ASYNC_READER), AS_LIST),
    "files": (
        "path",
        ("if file.startswith", "if os.path.isfile(file) and file.startswith"),
        ("return file if", "return file.replace(root, root + '/.') if"),
    ),
}
"""For each shape, a sample with its first edit, and a change of its results."""


def change(project, old, new):
    file = project.farm.project / "part.py"
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def diff(project, code, *more):
    done = project.farm.fuzz("diff", "HEAD", *more)
    assert done.code == code, done.stdout + done.stderr
    return done.stdout


def passes(project, test):
    (project.farm.project / "test_exported.py").write_text(test)
    command = [sys.executable, "-B", "-m", "pytest", "-q", "test_exported.py"]
    return not subprocess.run(command, cwd=project.farm.project, check=False).returncode


@pytest.mark.nightly
@pytest.mark.parametrize("shape", CHANGES)
def test_a_changed_result_is_a_call_that_runs_as_it_is_shown(tmp_path, shape):
    name, first, (old, new) = CHANGES[shape]
    project = Project(tmp_path, name, edit=first)
    change(project, old, new)
    output = diff(project, 1, project.target, "--fail-on", "differences")
    assert "subject returns another result\n  changed: part.py:" in output
    assert "from part import subject" in output
    test = project.farm.fuzz("diff", "--export", output.split()[0]).stdout
    assert not passes(project, test)
    change(project, new, old)
    assert passes(project, test), test


@pytest.mark.nightly
def test_the_gate_mentions_a_changed_result_until_it_is_accepted(tmp_path):
    project = Project(tmp_path, "sql")
    change(project, *OTHER_MARK)
    output = project.gate(0)
    assert "answers differently" in output
    assert "%s" in output
    name = diff(project, 0, "sql").split()[0]
    assert project.farm.fuzz("diff", "--accept", name).code == 0
    assert "answers differently" not in project.gate(0)
    assert "1 accepted" in diff(project, 0, "sql", "--fail-on", "differences")
    change(project, '"%s"', '"$"')
    diff(project, 1, "sql", "--fail-on", "differences")


@pytest.mark.nightly
def test_the_subjects_are_compared_without_being_named(tmp_path):
    project = Project(tmp_path, "sql")
    change(
        project,
        "    return LITERAL",
        "    sql = sql.replace('HAVING', 'having')\n    return LITERAL",
    )
    assert "having" in diff(project, 1, "--executions", "20", "--fail-on", "differences")


@pytest.mark.nightly
@pytest.mark.parametrize(("verb", "statement"), [("crashes", "sql[9999]"), ("hangs", "pass")])
def test_a_new_crash_or_hang_on_a_valid_input_fails(tmp_path, verb, statement):
    project = Project(tmp_path, "sql")
    change(project, "    return LIT", f"    while 'DELETE' in sql: {statement}\n    return LIT")
    output = diff(project, 1, "sql")
    assert f"subject now {verb}" in output
    assert ("not tested: the last inputs" in output) == (verb == "hangs")


@pytest.mark.nightly
def test_a_reworded_error_and_a_varying_result_are_no_difference(tmp_path):
    varying = ("return header[3], payload", "return header[3], payload, __import__('time').time()")
    for name, first, edit in (
        ("resp", (), ("bad header", "wrong first line")),
        ("reader", varying, ("size", "length")),
    ):
        (tmp_path / name).mkdir()
        project = Project(tmp_path / name, name, edit=first)
        change(project, *edit)
        output = diff(project, 0, project.target, "--fail-on", "differences")
        assert "no difference; reached" in output


def test_a_subject_that_cannot_be_compared_gives_no_verdict(tmp_path):
    project = Project(tmp_path, "sql")
    change(project, "LITERAL.sub", "LITERAL.sup")
    assert "fails a trial call" in diff(project, 3, "sql")
