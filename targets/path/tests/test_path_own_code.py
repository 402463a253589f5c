"""`path@MODULE:NAME` recognizes the usual resolvers, and reports a path that leaves the root."""

import os
import pathlib
import posixpath
import urllib.parse

import pytest

from fuzzfarm.targets.path.inputs import request, site
from fuzzfarm.targets.path.subjects.kit import KIT
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.own_code import failures, jobs

LEAVES = "contain: a path leaves the root"


def by_real_path(root, url):
    name = urllib.parse.unquote(url).lstrip("/")
    if "\0" in name:
        return None
    file = os.path.realpath(posixpath.join(root, name))
    return file if f"{file}/".startswith(f"{root}/") else None


def by_spelling(root, relative):
    name = posixpath.normpath(relative)
    if name.startswith(("/", "../")) or name == "..":
        raise PermissionError("outside")
    return posixpath.join(root, name)


def follows_links(root: pathlib.Path, url: str):
    parts = url.split("/")
    return None if ".." in parts or "\0" in url else os.path.realpath(root.joinpath(*parts))


def with_status(url, root):
    file = by_real_path(root, url)
    return (404, None) if file is None else (200, file)


class Site:
    def __init__(self, root):
        self._root = root

    def lookup(self, url):
        return by_real_path(self._root, url)


def by_prefix(root, url):
    file = posixpath.normpath(f"{root}{url}")
    return file if file.startswith(root) else None


def decodes_after_checking(root, url):
    return None if ".." in url else root + urllib.parse.unquote(url)


def joins_absolute(root, url):
    return None if ".." in url else posixpath.join(root, url[1:])


def decodes_twice(root, url):
    return by_real_path(root, urllib.parse.unquote(url))


def decodes_as_form(root, url):
    return by_real_path(root, url.replace("+", " "))


def lacks_folders(root, url):
    return by_real_path(root, "/" + url.rpartition("/")[2])


@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "declarations"),
    [
        (by_real_path, "links=refuse&decodes"),
        (by_spelling, ""),
        (follows_links, ""),
        (with_status, "links=refuse"),
        (Site.lookup, "links=refuse"),
    ],
)
def test_a_correct_resolver_passes(code, declarations):
    assert failures("path", code, declarations) == {}


@pytest.mark.nightly_cases("decodes_twice--serve: the name of a file gives another path")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "declarations", "key"),
    [
        (by_prefix, "", LEAVES),
        (joins_absolute, "", LEAVES),
        (by_spelling, "links=refuse", f"{LEAVES} through a symbolic link"),
        (by_spelling, "decodes", "serve: the name of a file gives another path"),
        (decodes_twice, "", "serve: the name of a file gives another path"),
        (lacks_folders, "", "serve: the name of a file gives another path"),
    ],
)
def test_a_broken_promise_is_found(code, declarations, key):
    assert list(failures("path", code, declarations, executions=1000)) == [key]


@pytest.mark.integration
def test_encoded_dots_lead_out_of_the_root_directly_and_after_a_link():
    found = failures("path", decodes_after_checking, executions=1000)
    assert list(found) == [LEAVES, f"{LEAVES} through a symbolic link"]


@pytest.mark.integration
def test_a_plus_sign_is_no_space():
    request = b"/plus+and%26.txt"
    KIT.run("serve", request, jobs("path", by_real_path, "decodes")[1])
    with pytest.raises(AssertionError, match="gives another path"):
        KIT.run("serve", request, jobs("path", decodes_as_form, "decodes")[1])


def is_safe(root, url):
    return by_real_path(root, url) is not None


def test_a_wrong_shape_gets_the_call_and_the_next_step():
    with pytest.raises(FarmError, match=r"'/hello.txt'\)\n  it returned True\n.*fuzz new path"):
        jobs("path", is_safe)


def test_the_folder_of_another_process_stands_for_this_site():
    here = site.make()
    stored = b"//scratch/run-1/fuzzfarm-path-abcd_123/www_private"
    assert request.parse(stored, here).target == b"/%s/www_private" % bytes(here.base)
