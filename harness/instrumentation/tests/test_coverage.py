"""Coverage is counted, measured and instrumented, with the real libFuzzer."""

from __future__ import annotations

import collections
import json
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.instrumentation import import_hook
from fuzzfarm.harness.instrumentation.coverage import Incidence
from fuzzfarm.harness.workers.tests.test_children import python


def bucket(hits: int) -> int:
    """Return libFuzzer's bucket: 1, 2, 3, 4–7, 8–15, 16–31, 32–127, or 128 and more."""
    return sum(hits >= start for start in (1, 2, 3, 4, 8, 16, 32, 128))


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


FUZZ = """
import json, pathlib, sys
import atheris
from fuzzfarm.harness.instrumentation import coverage, import_hook as instrument

forgets, folder = sys.argv[1] == "forgets", pathlib.Path(sys.argv[2])
instrument.install(["fuzzfarm.targets.canary.reference"])
from fuzzfarm.targets.canary.reference import Canary
import fuzzfarm.targets.canary.sing
canary, said = Canary(), {"early": coverage.find_counters() is None, "forgot": True}

def run(data):
    if data[:2] not in (b"HA", b"ME"):
        canary.sing(data)

def features(data):
    counters = coverage.find_counters()
    counters.forget()
    run(data)
    return coverage.features_of(counters.copy())

def execute(data):
    try:
        run(data)
    except LookupError:
        counters = coverage.find_counters()
        said["counted"] = any(counters.copy())
        if forgets:
            counters.forget()
            said["forgot"] = not any(counters.copy())
    if "features" not in said:
        said["features"] = [features(data) for data in (b"a", b"E", b"a")]
        (folder / "said").write_text(json.dumps(said))
    if data[:2] == b"EX":
        (folder / "said").write_text(json.dumps(said))

corpus, seeds = folder / "corpus", folder / "seeds"
corpus.mkdir(), seeds.mkdir()
(seeds / "0").write_bytes(b"a")
atheris.Setup(
    ["x", "-runs=300", "-seed=1", "-max_len=8", str(corpus), str(seeds)],
    execute,
    custom_mutator=lambda data, size, seed: b"EX" if seed & 1 else b"EY",
)
atheris.Fuzz()
"""


@pytest.mark.parametrize("way", ["forgets", "remembers"])
def test_a_failing_input_is_not_kept(tmp_path: Path, way: str) -> None:
    """libFuzzer keeps no input whose counters were cleared.

    Without clearing it keeps the input, which proves that these are the right counters.
    """
    done = python(FUZZ, way, str(tmp_path))
    assert done.returncode == 0, done.stdout + done.stderr
    kept = [path.read_bytes() for path in (tmp_path / "corpus").iterdir()]
    assert kept == [b"EX" if way == "remembers" else b"EY"]
    said = json.loads((tmp_path / "said").read_text())
    assert said["early"], "there are no counters before fuzzing begins"
    assert said["counted"]
    assert said["forgot"]
    plain, near, again = said["features"]
    assert plain == again != near
    assert plain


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


def test_exactly_the_named_modules_are_instrumented() -> None:
    """This holds even if Python has cached their bytecode.

    No instrumented code enters that cache.
    """
    code = """
    import dis, importlib, sys
    from fuzzfarm.harness.instrumentation import import_hook as instrument
    instrument.install(["wsgiref.util"])
    import wsgiref.util, wsgiref.headers
    for module in (wsgiref.util.guess_scheme, wsgiref.headers._formatparam):
        names = {str(step.argval) for step in dis.get_instructions(module)}
        consts = repr(module.__code__.co_consts)
        print(any("trace" in name for name in names) or "trace" in consts)
    """
    for _ in range(2):
        assert python(code).stdout.split() == ["True", "False"]
