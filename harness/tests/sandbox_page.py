"""Generates the table of the sandbox's reference from the policy. Run this file to update it."""

import pathlib
import re

from fuzzfarm.harness.jobs import access
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.toolkit.permissions import Exemption, Permissions

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/reference/sandbox.md"
HEADER = "| code under test | may reach | may also write | reason |\n|---|---|---|---|\n"
DEFAULT = (
    "functions, classes, packages, subjects, applications, servers, clusters, and "
    "**all code not listed below**"
)


def declarations():
    """Yield the permissions that the built-in targets and their checks declare."""
    for found in discover().found.values():
        if found.built_in:
            declared = [check.permissions for check in found.target.checks.values()]
            yield from filter(None, [found.target.permissions, *declared])


def reach(permissions):
    if permissions.is_isolated:
        return "its own servers"
    return "any machine" if permissions.network else "this machine"


def writes(permissions):
    if "/" in permissions.write:
        return "**anything**"
    places = ["the project"] if "." in permissions.write else []
    if permissions.system_folders:
        places.append("temporary and cache folders")
    return ", ".join(places) or "nothing"


def row(code, permissions, reason):
    return f"| {code} | {reach(permissions)} | {writes(permissions)} | {reason} |\n"


def page():
    """Return the page as it should be."""
    general = [value for value in vars(access).values() if isinstance(value, Exemption)]
    exemptions = sorted(
        {*general, *declarations()},
        key=lambda rule: (rule.network, rule.write, rule.system_folders, rule.code.lower()),
    )
    rows = [
        row(DEFAULT, access.ISOLATED, "This is the default."),
        row("your targets with `Permissions()`", Permissions(), "They can declare more."),
        *(row(rule.code, rule, rule.reason) for rule in exemptions),
    ]
    text = PAGE.read_text(encoding="utf-8")
    return re.sub(r"(?m)(^\|.*\n)+", HEADER + "".join(rows), text, count=1)


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
