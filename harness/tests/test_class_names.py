"""A search for a class of the farm finds one definition."""

import ast
import collections
import re

from fuzzfarm.harness.tests.test_tidy import own_files

FARM = re.compile(r"harness/|triage/|reports/(?!bench/)")
MESSAGES = "harness/workers/protocol/messages.py"
FORWARDED = {"Evidence", "InternalError", "LeftOut", "Progress"}
"""The workers' messages that the supervisor turns into an event or an error of the same name."""


def test_no_two_public_classes_of_the_farm_share_a_name():
    paths = collections.defaultdict(list)
    for file in own_files():
        if file.is_python and not file.is_test and FARM.match(file.path):
            for node in ast.parse(file.text).body:
                is_public = isinstance(node, ast.ClassDef) and not node.name.startswith("_")
                if is_public and not (file.path == MESSAGES and node.name in FORWARDED):
                    paths[node.name].append(file.path)
    assert paths["Finding"] == ["harness/events/finding.py"]
    assert {name: files for name, files in paths.items() if len(files) > 1} == {}
