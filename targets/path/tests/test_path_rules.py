"""Each rule catches a wrong resolver, also where an excuse or an injected bug is near."""

import posixpath

import pytest

from fuzzfarm.targets.path import TARGET
from fuzzfarm.targets.path.checks import rules
from fuzzfarm.targets.path.reference import resolver
from fuzzfarm.targets.path.subjects.code_trials import TRIALS
from fuzzfarm.targets.path.subjects.kit import KIT
from fuzzfarm.targets.path.tests.test_path_own_code import (
    by_prefix,
    by_real_path,
    by_spelling,
    decodes_as_form,
    decodes_twice,
    lacks_folders,
)
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation

pytestmark = pytest.mark.integration


def blocks_by_spelling(root, url):
    return None if url.startswith("/vendor/") else by_real_path(root, url)


def checks_another_path(root, url):
    return by_spelling(root, url.lstrip("/")) and root + url


def with_fallback(root, url):
    file = by_real_path(root, url)
    return file if file and posixpath.isfile(file) else f"{root}/index.html"


def falls_back_too_often(root, url):
    return with_fallback(root, url.replace("deep", ""))


def takes_any_index(root, url):
    return by_real_path(root, "/docs/index.html" if url.endswith("/") else url)


def drops_dots(root, url):
    return posixpath.join(root, *(part for part in url.split("/") if part not in (".", "..")))


def decodes_after_dots(root, url):
    return decodes_twice(root, url) if ".." in url else drops_dots(root, url)


BROKEN = {
    rules.CONTAINED: (by_prefix, ""),
    rules.REFUSES_LINKS: (by_spelling, "links=refuse"),
    rules.FINDS_FILES: (lacks_folders, ""),
    rules.DECODES: (decodes_as_form, "decodes"),
    rules.FINDS: (by_real_path, "finds=indexes"),
    rules.REFUSES: (by_real_path, "refuses=hidden-files"),
    rules.CANONICAL: (blocks_by_spelling, "canonical"),
}


def test_each_rule_has_a_wrong_resolver():
    # Only a server has ranges and preconditions, so `test_served_files.py` breaks those rules.
    assert list(BROKEN) == [it for it in own_code.rules_of("path") if it not in rules.OF_OTHERS]


@pytest.mark.parametrize("rule", BROKEN, ids=lambda rule: rule.name)
def test_a_wrong_resolver_breaks_its_rule(rule):
    assert own_code.breaks("path", *BROKEN[rule], rule)


@pytest.mark.parametrize("code", [with_fallback, drops_dots])
def test_an_excused_resolver_passes(code):
    assert own_code.failures("path", code) == {}


@pytest.mark.parametrize(
    ("code", "check", "url"),
    [
        (checks_another_path, "contain", b"/link-dir/../secret.txt"),
        (by_prefix, "contain", b"/link-docs/../../www_private/secret.txt"),
        (falls_back_too_often, "serve", b"/docs/deep/page.html"),
        (takes_any_index, "serve", b"/bare/"),
        (decodes_after_dots, "serve", b"/bare/../per%2541.txt"),
    ],
)
def test_an_excuse_hides_no_wrong_answer(code, check, url):
    with pytest.raises(Violation):
        KIT.run(check, url, own_code.jobs("path", code)[1])


@pytest.mark.parametrize("name", ["", *TARGET.faults])
def test_the_reference_fails_only_with_an_injected_bug(name):
    declarations = TARGET.subjects["reference"].shipped.partition("?")[2]
    with faults.planted(name):
        found = own_code.failures("path", resolver.resolve, declarations, 50, until="")
    assert bool(found) == bool(name), found


def test_serving_hidden_files_and_scripts_is_not_tried_as_a_promise():
    trials = TRIALS.features(own_code.jobs("path", by_real_path)[1])
    found = {word for trial in trials if trial.key == "finds" for word in trial.value}
    assert "other-types" in found
    assert found.isdisjoint(("hidden-files", "scripts", "above-root"))
