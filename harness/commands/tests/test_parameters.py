"""Tests that every command accepts the parameters that click passes to it."""

import inspect

import pytest

from fuzzfarm.harness.tests import cli_page

COMMANDS = dict(
    found for name in cli_page.GROUPS for found in cli_page.commands(cli_page.group(name), name)
)


@pytest.mark.parametrize("words", COMMANDS)
def test_the_callback_takes_each_parameter_by_its_name(words):
    """Type checking does not notice a parameter that is renamed in only one of the two places."""
    command = COMMANDS[words]
    passed = {parameter.name for parameter in command.params if parameter.expose_value}
    taken = inspect.signature(command.callback).parameters
    takes_any = any(one.kind is one.VAR_KEYWORD for one in taken.values())
    assert takes_any or passed <= taken.keys()
