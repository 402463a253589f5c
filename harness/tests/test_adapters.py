"""Code that does not fit a target gets a short message, and then an adapter as in the guide."""

import ast
import itertools
import pathlib
import shlex
import textwrap

import pytest

from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.harness.tests.test_tutorial import BLOCK, apply
from fuzzfarm.harness.workers.demonstrating.adapters import has_logic
from fuzzfarm.targets.tests.contract_subjects import RESP

GUIDE = pathlib.Path(__file__).parents[2] / "docs/guides/write-an-adapter.md"
OTHER_TYPES = """\
    if line in (b"$-1", b"*-1"):
        return None, at
    if line[:1] == b"-":
        return Rejected(line[1:]), at
    if line[:1] == b":" and line[1:].removeprefix(b"-").isdigit() and len(line) < 22:
        return int(line[1:]), at
    if line[:1] == b"+":"""
SHOP = {
    "__init__.py": "",
    "frames.py": RESP.replace('    if line[:1] == b"+":', OTHER_TYPES),
    "wire.py": """
        from shop.frames import frame


        class Decoder:
            def __init__(self, on_reply):
                self.on_reply = on_reply
                self.buffer = b""

            def data_received(self, data: bytes) -> None:
                self.buffer += data
                while found := frame(self.buffer, 0, 0):
                    reply, end = found
                    self.buffer = self.buffer[end:]
                    self.on_reply(reply)
        """,
    "sessions.py": """
        import collections
        import time

        Record = collections.namedtuple("Record", "data expires_at")


        class Sessions:
            def __init__(self, realm):
                self.records = {}

            def save(self, key, data, expires_at):
                self.records[key] = Record(data, expires_at)

            def load(self, key):
                record = self.records.get(key)
                if record and record.expires_at is not None and record.expires_at <= time.time():
                    return None
                return record

            def drop(self, key):
                self.records.pop(key, None)
        """,
    "beat.py": """
        import datetime
        import types

        from fuzzfarm.targets.scheduler.tests.samples import naive


        class Beat:
            def __init__(self):
                self.jobs = []

            def every(self, expression, function):
                job = types.SimpleNamespace(expression=expression, function=function)
                job.due = naive(expression, datetime.datetime.now())
                job.cancel = lambda: self.jobs.remove(job)
                self.jobs.append(job)
                return job

            def tick(self):
                now = datetime.datetime.now()
                for job in [*self.jobs]:
                    if job.due <= now:
                        job.due = naive(job.expression, now)
                        job.function()
        """,
    "cron.py": """
        def fields(minute, hour, day, month, weekday, now):
            values = (now.minute, now.hour, now.day, now.month, now.isoweekday() % 7)
            for text, value in zip((minute, hour, day, month, weekday), values):
                if text != "*" and int(text) != value:
                    return False
            return True
        """,
    "digests.py": """
        import re


        def hide(sql, *, dialect):
            return re.sub(r"'[^']*'", "?", sql)
        """,
}
SHORT = ("--executions", "30", "--jobs", "1", "--seed", "1")
CAUTION = "the adapter adapter may be the cause"


@pytest.fixture
def farm(tmp_path):
    folder = tmp_path / "project"
    (folder / "shop").mkdir(parents=True)
    for name, source in SHOP.items():
        (folder / "shop" / name).write_text(textwrap.dedent(source).lstrip())
    (folder / "pyproject.toml").write_text('[project]\nname = "shop"\nversion = "1"\n')
    git(folder, "init", "--initial-branch", "main")
    return Farm(tmp_path / "home", folder)


@pytest.mark.nightly
def test_the_guide_works_as_it_is_written(farm):
    printed = ""
    for language, name, content in BLOCK.findall(GUIDE.read_text(encoding="utf-8")):
        if language == "diff":
            apply(content, farm.project / name)
        elif name:
            assert len([*filter(None, content.splitlines())]) <= 15
            (farm.project / name).write_text(content)
        elif language == "text":
            assert content in printed, printed
        for line in content.splitlines() if language == "sh" else ():
            _, *arguments = shlex.split(line, comments=True)
            done = farm.fuzz(*arguments, *(SHORT[2:] if arguments[0] == "run" else ()))
            _, _, code = line.partition("# exits with code ")
            assert done.code == int(code or 0), done.stdout + done.stderr
            printed = done.stdout
    assert "shop/sessions.py" not in printed


@pytest.mark.integration
def test_a_name_that_fills_a_line_leaves_one_for_the_call_and_its_answer(farm):
    module = "a_module_with_a_name_as_long_as_those_of_the_largest_real_applications"
    source = "class Manager:\n    def _get_os_path(self, path, mode, flags): ...\n"
    (farm.project / f"{module}.py").write_text(source)
    done = farm.fuzz("run", f"path@{module}:Manager._get_os_path", *SHORT)

    text = (done.stdout + done.stderr).partition("did not run")
    message = text[0].rpartition("\n")[2] + text[1] + text[2].partition("\nthe preparation")[0]
    lines = [*itertools.takewhile(lambda line: line[:1] == " ", message.splitlines()[1:])]
    assert len([*fitting.fitted([message.splitlines()[0], *lines], 100)]) <= 5
    assert "'flags'" in lines[0]


@pytest.mark.integration
def test_a_misfit_gets_five_lines_once_and_its_next_step_works(farm):
    """Each check of `path` tries its sample in a folder of its own."""
    module = "a_module_with_a_name_as_long_as_those_of_real_applications"
    (farm.project / "tools").mkdir()
    (farm.project / f"tools/{module}.py").write_text("def locate(root, url): return len(url)\n")
    done = farm.fuzz("run", f"path@tools/{module}.py:locate", *SHORT)

    assert done.code == 2
    lines = (done.stdout + done.stderr).splitlines()
    (start,) = (index for index, line in enumerate(lines) if "does not fit" in line)
    heading, tried, answer, step, after = lines[start : start + 5]
    assert heading.endswith("docs/reference/targets/path.md")
    assert tried.startswith("  tried: locate(")
    assert answer == "  it returned 10"
    assert not after.startswith(" ")
    assert len([*fitting.fitted([heading, tried, answer, step], 100)]) <= 5

    _, *arguments = step.removeprefix("  next: ").split()
    assert farm.fuzz(*arguments).code == 0
    outline = (farm.project / "fuzz_targets/path_adapter.py").read_text()
    assert f"\nimport tools.{module}\n" in outline


@pytest.mark.parametrize(
    ("target", "code", "lines"),
    [
        ("sql", "shop.digests:hide", ["shop.digests.hide(sql, *, dialect)"]),
        ("kv", "shop/sessions.py:Sessions", ["shop.sessions.Sessions(realm)", "  .drop(key)"]),
        ("resp", "shop.wire:Decoder.data_received", ["shop.wire.Decoder.data_received(data: by"]),
    ],
)
def test_an_outline_imports_the_code_and_shows_its_signatures(farm, target, code, lines):
    assert farm.fuzz("new", target, "--for", code).code == 0
    outline = (farm.project / f"fuzz_targets/{target}_adapter.py").read_text()
    imports = [node for node in ast.parse(outline).body if isinstance(node, ast.Import)]
    assert lines[0].startswith(f"{imports[-1].names[0].name}.")
    before, _, _ = outline.partition("raise NotImplementedError")
    assert all(f"# {line}" in before for line in lines), outline
    assert "mylib" not in outline


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("kv --for shop.sessions:Session", "did you mean"),
        ("kv --for shop", "--for 'shop' is not the name of a function"),
        ("rows --for shop.sessions:Sessions", "--for needs a kit, or a built-in target"),
        ("kv --for shop.sessions:Sessions --language go", "--for names Python code"),
    ],
)
def test_a_wrong_name_gets_one_line_and_no_file(farm, arguments, message):
    done = farm.fuzz("new", *arguments.split())
    assert (done.code, message in done.line) == (2, True), done.line
    assert not (farm.project / "fuzz_targets").exists()


def findings_behind(farm, target, definition):
    source = f"from shop import cron, digests\n\n\ndef call{definition}\n"
    (farm.project / "adapter.py").write_text(source)
    done = farm.fuzz("run", f"{target}@adapter:call", *SHORT)
    assert done.code == 1, done.stdout + done.stderr
    return done.stdout


@pytest.mark.nightly
def test_a_bug_behind_an_adapter_that_only_forwards_keeps_its_line(farm):
    output = findings_behind(farm, "sql:literals", "(sql): return digests.hide(sql, dialect=None)")
    assert " at shop/digests.py:5: " in output
    assert CAUTION not in output


@pytest.mark.nightly
def test_the_mistakes_of_an_adapter_are_not_blamed_on_the_application(farm):
    swapping = """(expression, now):
    minute, hour, month, day, weekday = expression.split()
    return cron.fields(minute, hour, day, month, weekday, now)"""
    findings_behind(farm, "scheduler:expressions", swapping)
    shown = {
        record["kind"]: farm.triage("show", crash).stdout for crash, record in farm.crashes.items()
    }
    assert all(CAUTION in text for text in shown.values()), shown
    assert "shop/cron.py" not in shown["oracle"]
    assert "raised at shop/cron.py:4: " in shown["exception"]


@pytest.mark.parametrize(
    ("statement", "is_logic"),
    [
        ("return app.parse(text, strict=True).value", False),
        ("return app.Parser().parse(text.encode())", False),
        ("return app.format(str(text))", False),
        ("return app.table[text]", False),
        ("return forward(text)", False),
        ("return app.parse(text.lower())", True),
        ("return app.parse(text).strip()", True),
        ("return app.parse(text[1:])", True),
        ("return app.parse(text)[0]", True),
        ("return app.parse(text) or None", True),
        ("return app.parse(int(text))", True),
        ("return app.parse(shlex.quote(text))", True),
        ("return app.parse('')", True),
        ("return app.parse(other.convert(text))", True),
        ("return doubled(text)", True),
        ("seen = []; app.parse(text, seen.append)", True),
    ],
)
def test_an_adapter_has_logic_unless_it_only_forwards(statement, is_logic):
    source = f"""
def forward(text: str | None) -> list[str]: return app.parse(text)
def doubled(text): return app.parse(2 * text)
def call(text): {statement}
"""
    namespace = {"app": fitting, "shlex": shlex, "forward": apply, "doubled": apply}
    namespace["other"] = pytest
    assert has_logic(ast.parse(source), "call", namespace) == is_logic
