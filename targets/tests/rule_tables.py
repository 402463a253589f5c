"""Writes the table of a target's rules into its page of the manual.

Run `python -m fuzzfarm.targets.tests.rule_tables [TARGET...]` after a change of the rules.
"""

import importlib
import pathlib
import re
import sys

from fuzzfarm.targets.tests.own_code import rules_of

PARSER_TARGETS = ("resp", "sql", "path", "mysql", "wasm")
_PAGES = pathlib.Path(__file__).resolve().parents[2] / "docs" / "reference" / "targets"
_BEGIN, _END = "<!-- generated from checks/rules.py -->", "<!-- end of the generated part -->"


def page_of(target):
    """Return the path of a target's page."""
    return _PAGES / f"{target}.md"


def table_of(target):
    """Return the generated part of a page: the rules, their sources, and what they miss."""
    rules = rules_of(target)
    sources = list(dict.fromkeys(rule.source for rule in rules))
    lines = [_BEGIN, "", "| rule | demand | needs | harm | source |", "|---|---|---|---|--:|"]
    for rule in rules:
        needs = ", ".join(f"`{name}`" for name in rule.needs)
        source = sources.index(rule.source) + 1
        lines.append(f"| `{rule.name}` | {rule.sentence} | {needs} | {rule.severity} | {source} |")
    numbered = (f"({number}) {source}" for number, source in enumerate(sources, 1))
    lines += ["", f"The sources are {'; '.join(numbered)}.", "", *_injected_bugs(target), "", _END]
    return "\n".join(lines)


def _injected_bugs(target):
    faults = importlib.import_module(f"fuzzfarm.targets.{target}").TARGET.faults
    outside = {}
    for name, fault in faults.items():
        if fault.outside:
            outside.setdefault(fault.outside, []).append(f"`{name}`")
    found = sum(not fault.outside for fault in faults.values())
    count = f"{found} of the" if outside else "all"
    line = (
        f"With the reference as `{target}@MODULE:NAME`, the rules find {count} {len(faults)} bugs "
        "that `fuzz faults` injects."
    )
    if not outside:
        return [line]
    reasons = (f"- {', '.join(names)}: {reason}." for reason, names in outside.items())
    return [f"{line} The others lie outside that interface:", "", *reasons]


def _write(target):
    page = page_of(target)
    text = page.read_text("utf-8")
    page.write_text(re.sub(f"(?s){_BEGIN}.*{_END}", lambda _: table_of(target), text), "utf-8")


if __name__ == "__main__":
    for chosen in sys.argv[1:] or PARSER_TARGETS:
        _write(chosen)
