"""A user's application gets the rules for ranges, and a resolver every type of outside file."""

import pathlib
import random
import re
import sys

import pytest

from fuzzfarm.targets.path.checks import rules, serve
from fuzzfarm.targets.path.inputs import examples
from fuzzfarm.targets.path.inputs.grammar import PATHS
from fuzzfarm.targets.path.inputs.spellings import TYPES
from fuzzfarm.targets.path.subjects.attached import attach
from fuzzfarm.targets.path.subjects.kit import KIT
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit.oracles import Violation

APPLICATION = """
import itertools
import re

COUNTER = itertools.count(1000)


def app(environ, start_response):
    if environ["PATH_INFO"] != "/assets/logo.svg":
        start_response("404 Not Found", [])
        return []
    body = b"<svg>0123456789</svg>"
    span = re.fullmatch(r"bytes=([0-9]+)-([0-9]+)", environ.get("HTTP_RANGE", ""))
    if not span or int(span[1]) > int(span[2]):
        start_response("200 OK", [])
        return [body]
    first, last = int(span[1]), min(int(span[2]), len(body) - 1)
    if first > last:
        start_response("416 Range Not Satisfiable", [])
        return []
    start_response("206 Partial Content", [("Content-Range", f"bytes {first}-{last}/{len(body)}")])
    return [body[first : last + 1]]
"""


@pytest.fixture
def application(tmp_path, monkeypatch):
    def make(old="", new=""):
        assert old in APPLICATION
        (tmp_path / "pictures").mkdir()
        (tmp_path / "pictures/logo.svg").touch()
        (tmp_path / "ranged_app.py").write_text(APPLICATION.replace(old, new))
        monkeypatch.syspath_prepend(tmp_path)
        return attach("wsgi://ranged_app:app")

    yield make
    sys.modules.pop("ranged_app", None)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("last + 1]", "last]", "wrong bytes"),
        ("if first > last:", "if first >= last:", "has status 416"),
        ("len(body) - 1)", "len(body))", "impossible Content-Range"),
    ],
)
def test_a_wrong_range_is_found_on_a_file_of_the_project(application, old, new, message):
    with pytest.raises(Violation, match=message) as raised:
        serve.check(b"/", application(old, new))
    assert raised.value.rule == rules.RANGES.name


@pytest.mark.parametrize(
    "edit",
    [(), ("if not span or", "if True or"), ('</svg>"', '</svg>%d" % next(COUNTER)')],
    ids=["correct", "without ranges", "changing content"],
)
def test_a_correct_application_passes(application, edit):
    server = application(*edit)
    for data in (b"/", b"/assets/logo.svg", b"/x\nRange: bytes=3-99", b"/x\nRange: bytes=5-2"):
        serve.check(data, server)
    assert server.monitor.files == ([] if "if True or" in edit else [b"/assets/logo.svg"])


def trusts_odd_types(root, path):
    file = pathlib.Path(root, path.lstrip("/"))
    if not file.is_file():
        return None
    is_inside = file.resolve().is_relative_to(root)
    return file if is_inside or re.search(r"\.(php|xyzzy)$", path) else None


def test_the_compared_examples_aim_at_scripts_outside_the_root():
    (data,) = [url.encode() for url in examples.of_each_type() if url.endswith(".php")]
    with pytest.raises(Violation, match="leaves the root"):
        KIT.run("contain", data, own_code.jobs("path", trusts_odd_types)[1])


def test_a_type_that_no_list_has_is_planted():
    with pytest.raises(Violation, match="leaves the root"):
        KIT.run("contain", b"/../secret.xyzzy", own_code.jobs("path", trusts_odd_types)[1])


def test_a_run_draws_every_usual_type():
    rng = random.Random(0)
    drawn = b"\n".join(PATHS.mutate(b"", 200, rng) for _ in range(20_000))
    assert all(b"secret." + ending in drawn for ending in TYPES)
