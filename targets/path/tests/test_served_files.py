"""An application gets the rules for served files, and a resolver each type of outside file."""

import pathlib
import random
import re
import sys

import pytest

from fuzzfarm.targets.path.checks import rules, serve
from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.inputs import examples
from fuzzfarm.targets.path.inputs.grammar import PATHS
from fuzzfarm.targets.path.inputs.site import ORDINARY, make
from fuzzfarm.targets.path.inputs.spellings import TYPES
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.path.subjects.attached import attach
from fuzzfarm.targets.path.subjects.kit import KIT
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit.oracles import Violation

APPLICATION = """
import itertools
import re

COUNTER = itertools.count(1000)
TAG = '"1"'
DATE = "Mon, 01 Jan 2024 00:00:00 GMT"


def app(environ, start_response):
    if environ["PATH_INFO"] != "/assets/logo.svg":
        start_response("404 Not Found", [])
        return []
    body = b"<svg>0123456789</svg>"
    if environ.get("HTTP_IF_NONE_MATCH") == TAG:
        start_response("304 Not Modified", [])
        return []
    if environ.get("HTTP_IF_MATCH", TAG) not in ("*", TAG):
        start_response("412 Precondition Failed", [])
        return []
    span = re.fullmatch(r"bytes=([0-9]+)-([0-9]*)", environ.get("HTTP_RANGE", ""))
    if not span or environ.get("HTTP_IF_RANGE", TAG) != TAG or int(span[1]) > int(span[2] or 99):
        start_response("200 OK", [("ETag", TAG), ("Last-Modified", DATE)])
        return [body]
    first, last = int(span[1]), min(int(span[2] or 99), len(body) - 1)
    if first > last:
        start_response("416 Range Not Satisfiable", [])
        return []
    start_response("206 Partial Content", [("Content-Range", f"bytes {first}-{last}/{len(body)}")])
    return [body[first : last + 1]]
"""
CONDITIONAL = b"/\nIf-Match: x\nIf-None-Match: x\nIf-Modified-Since: x\nIf-Range: x"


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
    ("old", "new", "message"),
    [
        ('_MATCH") == TAG', '_MATCH") == 0', "200 instead of 304"),
        ('_MATCH") == TAG', '_MATCH")', "304 although no ETag matches"),
        ("== TAG:", '== TAG or "HTTP_IF_MODIFIED_SINCE" in environ:', "304 by If-Modified-Since"),
        ('("*", TAG)', "(TAG,)", "412 although If-Match holds"),
        ('"HTTP_IF_RANGE"', '"IF_RANGE"', "although If-Range has a different ETag"),
    ],
)
def test_a_wrong_answer_to_a_precondition_is_found(application, old, new, message):
    with pytest.raises(Violation, match=message) as raised:
        serve.check(CONDITIONAL, application(old, new))
    assert raised.value.rule == rules.PRECONDITIONS.name


def test_a_name_that_is_decoded_twice_is_found():
    def serving(name):
        return FileServer("one file", lambda _: Answer(200, (), ORDINARY[name]), make())

    serve.check(b"/static/per%2541.txt", serving("per%41.txt"))
    with pytest.raises(Violation, match="a name is decoded twice"):
        serve.check(b"/static/per%2541.txt", serving("perA.txt"))


@pytest.mark.parametrize(
    "edit",
    [(), ("if not span or", "if True or"), ('</svg>"', '</svg>%d" % next(COUNTER)')],
    ids=["correct", "without ranges", "changing content"],
)
def test_a_correct_application_passes(application, edit):
    server = application(*edit)
    for data in (
        CONDITIONAL,
        b"/assets/logo.svg",
        b"/x\nRange: bytes=3-99",
        b"/x\nRange: bytes=5-2",
    ):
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
