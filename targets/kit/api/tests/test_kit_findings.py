"""Each form of code gives a short test that fails now, and passes after the fix."""

import json

import pytest

from fuzzfarm.harness.tests.programs import replace
from fuzzfarm.targets.kit.api.tests import samples
from fuzzfarm.targets.tests.findings import own_lines, pytest_code

pytestmark = pytest.mark.integration

HEADER_FIX = 'name, _, value = line.partition(b":")\n    if re.search(rb"[\\r\\0]", value): return'
CASES = {
    "lists": ("merge@code_of_kits:merge", "[0], end)", "[0], max(merged[-1][1], end))", "merge([("),
    "decimals": (
        "cents@code_of_kits:cents",
        "round(amount, 2)",
        "round(amount + type(amount)('0.00001'), 2)",
        "from decimal import Decimal",
    ),
    "linked": (
        "slug@code_of_kits:slug",
        'title.lower().replace(" ", "-").replace("--", "-")',
        're.sub("[ -]+", "-", title.lower())',
        "result = slug(first)",
    ),
    "coroutine": (
        "header@code_of_kits:header",
        'name, value = line.split(b":")[:2]',
        HEADER_FIX,
        "asyncio.run(header(",
    ),
    "renamed": (
        "stack@code_of_kits:Stack?methods.push=add",
        "item not in self.items[-1:]",
        "True",
        "stack.add(",
    ),
    "dates": ("limiter@code_of_kits:Dates", "timestamp() // 60", "timestamp()", "frozen.tick("),
    "loop": ("limiter@code_of_kits:Awaited", "time() * 1000", "time()", "await asyncio.sleep("),
    "injected": ("limiter@code_of_kits:Injected", "window_ms * 5", "window_ms", "clock=lambda"),
    "no-clock": ("limiter@code_of_kits:Frozen", "return 0", "return time.monotonic()", "now += "),
    "exception": (
        "limiter@code_of_kits:Raising",
        "return self.used[key]\n",
        "return True\n",
        'limiter.allow("a:1", 1)',
    ),
}


@pytest.mark.nightly
@pytest.mark.parametrize(("selection", "bug", "fix", "call"), CASES.values(), ids=CASES)
def test_the_test_of_each_crash_guards_the_fix(tmp_path, selection, bug, fix, call):
    farm = samples.project(tmp_path)
    assert farm.fuzz("run", selection, "--executions", "200", "--seed", "1").code == 1
    tests = [farm.project / f"test_{crash.removeprefix('crash-')}.py" for crash in farm.crashes]
    for crash, test in zip(farm.crashes, tests, strict=True):
        test.write_text(farm.triage("export", crash, "--format", "pytest").stdout)
        assert call in test.read_text()
        assert own_lines(test.read_text()) <= 45
        assert pytest_code(test, farm.project) == 1

    replace(farm.project / "code_of_kits.py", bug, fix)

    assert [pytest_code(test, farm.project) for test in tests] == [0] * len(tests)


@pytest.mark.nightly
def test_a_hang_is_shown_as_its_call(tmp_path):
    farm = samples.project(tmp_path)
    settings = 'subjects.header = { code = "code_of_kits:spins", shape = "parse_header(line)" }\n'
    replace(farm.project / "pyproject.toml", "targets =", f"{settings}targets =")
    done = farm.hunt("run", "header", "--minutes", "3", "--jobs", "1", crashes=1)
    assert "hang in code_of_kits.spins" in done.stdout
    assert ">>> spins(b" in done.stdout


def test_a_value_without_a_literal_still_gives_a_finding(tmp_path):
    farm = samples.project(tmp_path)
    kit = farm.project / "fuzz_targets/stack/__init__.py"
    replace(kit, "lambda draw: draw.binary(1, 3)", "[*__import__('http').HTTPMethod]")
    done = farm.fuzz("run", CASES["renamed"][0], "--executions", "100", "--seed", "1")
    assert done.code == 1
    assert "the result of pop breaks the promise order" in done.stdout
    assert "bug in fuzzfarm" not in done.stdout + done.stderr


RESOLVER = """import os


def resolve(root, url):
    return os.path.normpath(root + url) if "\\0" not in url else None
"""


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("selection", "file", "bug", "fix"),
    [
        ("stack@code_of_kits:Stack?methods.push=add", "code_of_kits.py", *CASES["renamed"][1:3]),
        ("path:contain@files:resolve", "files.py", '"\\0" not in url', 'url == "/hello.txt"'),
    ],
    ids=["stack", "path"],
)
def test_calls_without_a_short_form_get_a_test_that_runs_the_check(
    tmp_path, selection, file, bug, fix
):
    farm = samples.project(tmp_path)
    (farm.project / "files.py").write_text(RESOLVER)
    assert farm.fuzz("run", selection, "--executions", "100", "--seed", "1").code == 1
    crash, record = next(iter(farm.crashes.items()))
    record["example"]["failure"]["demonstration"]["test"] = None  # as for a very long history
    (farm.home / "crashes" / crash / "crash.json").write_text(json.dumps(record))
    test = farm.project / "tests/test_long.py"
    test.parent.mkdir()
    test.write_text(farm.triage("export", crash, "--format", "pytest").stdout)

    assert "with fuzzfarm installed" in test.read_text()
    assert pytest_code(test, test.parent) == 1
    replace(farm.project / file, bug, fix)
    assert pytest_code(test, test.parent) == 0
