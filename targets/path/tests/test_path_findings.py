"""A finding of a resolver is a call with the files that it needs, and a short test."""

import os
import pathlib
import posixpath
import urllib.parse

import pytest

from fuzzfarm.targets.tests import findings
from fuzzfarm.targets.toolkit.rules import Severity
from fuzzfarm.targets.toolkit.source_lines import Part

LEAVES = "contain: a path leaves the root"


def correct(root, url):
    name = urllib.parse.unquote(url).lstrip("/")
    if "\0" in name:
        return None
    file = os.path.realpath(posixpath.join(root, name))
    return file if f"{file}/".startswith(f"{root}/") else None


def correct_by_raising(root, url):
    if (file := correct(root, url)) is None:
        raise PermissionError(url)
    return pathlib.Path(file)


def compares_prefixes(root, url):
    file = os.path.normpath(posixpath.join(root, url.lstrip("/")))
    return file if file.startswith(root) else None


def joins_absolute_paths(root, url):
    return None if ".." in url else posixpath.join(root, url[1:])


def follows_links(root, url):
    return None if ".." in url else posixpath.join(root, url.lstrip("/"))


def folds_case(root, url):
    return correct(root, url.replace("style", "STYLE"))


def trips_over_dots(root, url):
    if "/./" in url:
        return url.split()[1]
    return correct(root, url)


def with_status(root, url):
    file = compares_prefixes(root, url)
    return (404, None) if file is None else (200, file)


def correct_with_status(root, url):
    file = correct(root, url)
    return (404, None) if file is None else (200, file)


@pytest.mark.parametrize(
    ("code", "declarations", "key", "needs"),
    [
        (compares_prefixes, "", LEAVES, ("a sibling whose name begins like the root's",)),
        (joins_absolute_paths, "", LEAVES, ("an absolute path",)),
        (follows_links, "links=refuse", f"{LEAVES} through a symbolic link", ("a symbolic link",)),
        (folds_case, "", "serve: the name of a file gives another path", ()),
        (trips_over_dots, "", "IndexError", ()),
    ],
)
def test_the_test_fails_now_and_passes_after_any_fix(code, declarations, key, needs, request):
    found = findings.demonstrations("path", code, declarations, executions=30)[key]

    assert found.needs == needs
    assert found.session[-1].code.startswith(f"{code.__name__}(str(root), ")
    assert findings.own_lines(findings.source_of(found)) <= 30
    assert not findings.passes(findings.source_of(found), request)
    for fix in ("correct", "correct_by_raising"):
        assert findings.passes(findings.source_of(found, (code.__name__, fix)), request)


def test_an_escape_is_a_security_bug_with_the_line_that_returned():
    found = findings.demonstrations("path", compares_prefixes, executions=30)[LEAVES]

    assert found.severity is Severity.SECURITY
    assert found.session[-1].outcome.startswith("'{tmp_path}/www_private")
    assert (found.line.function, found.line.part) == ("compares_prefixes", Part.RETURNED)
    assert found.line.code == "return file if file.startswith(root) else None"


def test_the_test_finds_the_path_in_a_record(request):
    found = findings.demonstrations("path", with_status, executions=30)[LEAVES]

    assert not findings.passes(findings.source_of(found), request)
    fixed = findings.source_of(found, ("with_status", "correct_with_status"))
    assert findings.passes(fixed, request)
