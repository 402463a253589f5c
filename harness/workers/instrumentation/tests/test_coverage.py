"""Coverage is counted, measured and instrumented."""

from __future__ import annotations

import collections

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.workers.instrumentation import import_hook
from fuzzfarm.harness.workers.instrumentation.coverage import Incidence
from fuzzfarm.harness.workers.tests.test_children import python


def bucket(hits: int) -> int:
    """Return libFuzzer's bucket: 1, 2, 3, 4–7, 8–15, 16–31, 32–127, or 128 and more."""
    return sum(hits >= start for start in (1, 2, 3, 4, 8, 16, 32, 128))


@pytest.mark.integration
@given(st.lists(st.binary(max_size=12), max_size=12))
def test_incidence_agrees_with_sets(samples: list[bytes]) -> None:
    """The counts of features seen, and seen once, match a naive count.

    The number of edges may grow.
    """
    incidence = Incidence()
    naive: collections.Counter[tuple[int, int]] = collections.Counter()
    for counters in samples:
        incidence.add(counters)
        naive.update({(edge, bucket(hits)) for edge, hits in enumerate(counters) if hits})
    assert incidence.sampled == len(samples)
    assert incidence.seen == len(naive)
    assert incidence.singletons == sum(1 for count in naive.values() if count == 1)


def test_a_finder_covers_modules_by_prefix() -> None:
    """A prefix covers a module and its submodules.

    Modules without source are left to other finders.
    """
    finder = import_hook.Finder(("json", "xml.dom", "math"))
    for name in ("json", "json.decoder", "xml.dom.minidom"):
        assert finder.covers(name)
    for name in ("jsonx", "xml", "xml.domx", "simplejson"):
        assert not finder.covers(name)
        assert finder.find_spec(name, None) is None
    found = finder.find_spec("json", None)
    assert found is not None
    assert type(found.loader) is import_hook.Loader
    assert finder.find_spec("math", None) is None
    assert finder.find_spec("json.absent", None) is None


@pytest.mark.integration
def test_exactly_the_named_modules_are_instrumented() -> None:
    """This holds even if Python has cached their bytecode.

    No instrumented code enters that cache.
    """
    code = """
    from fuzzfarm.harness.workers.instrumentation import import_hook, stubs
    import_hook.install(["wsgiref.util"])
    import wsgiref.util, wsgiref.headers
    for function in (wsgiref.util.guess_scheme, wsgiref.headers._formatparam):
        print(any(mark in repr(function.__code__.co_consts) for mark in (stubs.PATCHED, "traced")))
    """
    for _ in range(2):
        assert python(code).stdout.split() == ["True", "False"]
