"""A package in a Git repository, and a change with one difference of each kind."""

import json

from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.tests.farm import Farm, git

BEFORE = """\
import json, pathlib, random, time

RATES = json.loads((pathlib.Path(__file__).parent / "rates.json").read_text())

def slug(text: str) -> str:
    return "-".join(text.lower().split())

def initials(name: str) -> str:
    return "".join(part[0] for part in name.split())

def rate(country: str) -> int:
    if country not in RATES:
        raise ValueError(f"unknown country {country}")
    return RATES[country]

def tidy(values: list[int]) -> None:
    values.sort()

def stamped(text: str):
    return time.time(), text.strip()

class Cart:
    def __init__(self):
        self.items = []

    def add(self, name: str, count: int = 1):
        self.items.append((name, count))

def tags(text: str) -> list:
    return list(set(text.split()))

def noise(count: int):
    return random.choice([0, 1]), object(), __file__

def last(text: str) -> str:
    return text.split(",")[1]

def rare(text: str) -> int:
    return 1
"""
HARMLESS = {
    "unknown country": "no such country",
    "list(set(text.split()))": "list(dict.fromkeys(text.split()))",
    "[0, 1]": "(1, 0)",
    'text.split(",")[1]': 'text.split(",", 2)[1]',
    "    return 1\n": "    if hash(text) == 5:\n        return 2\n    return 1\n",
}
VISIBLE = {
    '"-".join(text.lower': '"_".join(text.lower',
    "in name.split())": 'in name.split(" "))',
    "values.sort()": "values.sort(reverse=True)",
    "text.strip()": "text.lstrip()",
    "self.items.append((name, count))": "self.items += [(name, count)] * bool(count)",
}
TESTS = """\
import shop

def test_slug():
    assert shop.slug("Hello World") == "hello-world"

def test_others():
    assert shop.initials("Ada Lovelace") == "AL"
    assert shop.rate("de") == 19
    shop.tidy([2, 1])
    shop.Cart().add("tea", 2)
"""
FILES = {
    "pyproject.toml": '[project]\nname = "shop"\nversion = "1"\n',
    "src/shop/__init__.py": BEFORE,
    "src/shop/rates.json": '{"de": 19,\n"fr": 20}',
    "tests/test_shop.py": TESTS,
}
BRIEFLY = ("--jobs", "1", "--seed", "1", "--executions")


def repository(folder, files, **variables):
    """Return a farm in a new repository that has the files in one commit on `main`."""
    project = write(folder / "project", files)
    for command in (("init", "-qb", "main"), ("add", "-A"), ("commit", "-qm", "Start")):
        git(project, *command)
    return Farm(folder / "home", project, variables=variables)


def edit(farm, name, replacements):
    text = (farm.project / name).read_text()
    for old, new in replacements.items():
        assert old in text
        text = text.replace(old, new)
    (farm.project / name).write_text(text)


def events(text, kind):
    return [event for event in map(json.loads, text.splitlines()) if event["event"] == kind]
