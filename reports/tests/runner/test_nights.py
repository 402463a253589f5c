"""The guide's nightly workflow runs unchanged, from one night to the next."""

from __future__ import annotations

import zipfile

from fuzzfarm.reports.tests.runner.repository import Repository
from fuzzfarm.reports.tests.runner.workflows import shown_in

NIGHTLY = shown_in("docs/guides/fuzz-every-night.md")[0]
PROJECT = {
    "pyproject.toml": """[project]
name = "inilite"
version = "0.1.0"

[build-system]
requires = ["hatchling"]
build-backend = "hatchling.build"
""",
    "inilite/__init__.py": '''def loads(text: str) -> dict[str, str]:
    """Parse lines of the form `key=value`. Raise ValueError if the text is invalid."""
    settings = {}
    for line in text.splitlines():
        if "=" not in line:
            raise ValueError("a line lacks an equals sign")
        key, _, value = line.partition("=")
        if value[0] == '"':
            value = value.strip('"')
        settings[key] = value
    return settings
''',
}


def test_a_bug_is_filed_once_and_known_in_the_second_night(repository: Repository) -> None:
    repository.defaults = {"select": "--seed 1 --executions 3000"}
    repository.commit(PROJECT)

    first = repository.run(NIGHTLY)
    job = first.jobs["fuzz"]
    assert (job.passed, job.outputs["code"], job.outputs["corpus"]) == (False, "1", "new")
    assert "IndexError" in job.summary
    (issue,) = repository.github.issues.values()
    assert "IndexError" in issue["title"]
    with zipfile.ZipFile(first.artifacts["fuzzfarm-all"]) as artifact:
        assert "reports/index.html" in artifact.namelist()

    job = repository.run(NIGHTLY).jobs["fuzz"]
    assert (job.passed, job.outputs["code"], job.outputs["corpus"]) == (True, "0", "restored")
    assert str(first.id) in job.step("cache").outputs["cache-matched-key"]
    assert [issue["state"] for issue in repository.github.issues.values()] == ["open"]
