"""The list of commands is printed without importing them, and matches their own help."""

import pytest

from fuzzfarm.harness import commands
from fuzzfarm.harness.support.help_pages import summary_of
from fuzzfarm.harness.tests.cli_page import group
from fuzzfarm.harness.tests.instrumented import python


@pytest.mark.parametrize("program", ["fuzz", "triage"])
def test_each_listed_summary_is_that_of_its_command(program):
    verbs = group(program)
    listed = {name: text for part in verbs._sections.values() for name, text in part.items()}
    names = verbs.list_commands(None)
    assert listed == {name: summary_of(verbs.get_command(None, name)) for name in names}


@pytest.mark.integration
def test_the_help_imports_no_command(tmp_path):
    script = """
        import sys
        from fuzzfarm.harness.cli import main
        sys.argv[:] = ["fuzz", "--help"]
        main()
        print([name for name in sys.modules if ".commands." in name or ".reports" in name])
    """
    *page, imported = python(script, tmp_path).splitlines()
    assert imported == "[]"
    assert {line.split()[0] for line in page if line} >= {*commands.VERBS, "init", "bench"}
