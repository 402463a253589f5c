"""Triage decisions about crashes."""

import dataclasses
from pathlib import Path

import pytest

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes.crash import Crash, Occurrence, named, of
from fuzzfarm.harness.crashes.rulings import Accepted, Merged, Rulings, Split
from fuzzfarm.harness.crashes.store import load, record
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError


def seen(function: str = "parse", message: str = "bad") -> Occurrence:
    """Return an occurrence of a ValueError in a function of the subject."""
    failure = Failure("exception", "ValueError", message, frames=(Frame("subject", function, 3),))
    return Occurrence("resp", "parse", "s", "p", "1.0", failure, ("subject",), b"x", "run-1", 1.0)


def crash(function: str = "parse", message: str = "bad") -> Crash:
    """Return the crash that such an occurrence creates."""
    return of(seen(function, message))


def test_merged_crashes_have_one_id() -> None:
    """Merges can be chained. The former IDs remain as aliases."""
    a, b, c = crash("a"), crash("b"), crash("c")
    decided = Rulings(merged=(Merged(b.id, a.id), Merged(c.id, b.id)))
    assert a == decided.ruled(a)
    for one in (b, c):
        ruled = decided.ruled(one)
        assert ruled.id == a.id
        assert one.id in ruled.aliases
        assert decided.ruled(ruled).id == a.id
    assert crash("d") == decided.ruled(crash("d"))


def test_circular_merges_terminate() -> None:
    """All crashes in the cycle get the same ID."""
    a, b = crash("a"), crash("b")
    decided = Rulings(merged=(Merged(b.id, a.id), Merged(a.id, b.id)))
    assert len({decided.ruled(a).id, decided.ruled(b).id}) == 1


def test_a_split_crash_gets_its_own_id() -> None:
    """A split matches text in the message or stack.

    The old ID no longer refers to the split part.
    """
    whole, odd = crash(message="bad length"), crash(message="bad type 7")
    assert whole.id == odd.id
    decided = Rulings(split=(Split(whole.id, "bad type"),))
    assert decided.ruled(whole) == whole
    parted = decided.ruled(odd)
    assert parted.id != odd.id
    assert odd.id not in parted.aliases
    assert decided.ruled(parted) == parted
    assert named(parted) == parted
    by_stack = Rulings(split=(Split(crash("f").id, "subject.f"),))
    assert by_stack.ruled(crash("f")).id != crash("f").id


def test_a_chosen_id_outlives_a_new_fingerprint() -> None:
    """Merged crashes stay merged when the fingerprint algorithm changes."""
    a, b = crash("a"), crash("b")
    merged = Rulings(merged=(Merged(b.id, a.id),)).ruled(b)
    assert named(merged) == merged
    older = dataclasses.replace(merged, fingerprint_version=0)
    assert named(older) == merged


def test_the_store_keeps_to_decisions(tmp_path: Path) -> None:
    """An occurrence of either crash is recorded under the merged ID."""
    home = open_home(tmp_path)
    a, b = crash("a"), crash("b")
    decided = Rulings(merged=(Merged(b.id, a.id),))
    record(home, seen("a"), decided)
    both, new = record(home, dataclasses.replace(seen("b"), run="run-2"), decided)
    assert not new
    assert both == load(home, a.id) == load(home, b.id)
    assert both.count == 2


def test_an_accepted_crash_is_recognized_by_any_of_its_ids() -> None:
    accepted = Accepted(crash().id, "p", "title", "upstream will not fix it")
    decided = Rulings(accepted=(accepted,))
    assert decided.acceptance(crash()) == accepted
    renamed = dataclasses.replace(crash(), id="crash-000000000000", aliases=(crash().id,))
    assert decided.acceptance(renamed) == accepted
    assert decided.acceptance(crash("other")) is None


def test_decisions_are_kept_in_a_file(tmp_path: Path) -> None:
    """The decisions survive a round trip, and are ordered to keep diffs small."""
    assert rulings.read(tmp_path) == rulings.NONE
    decided = Rulings(
        accepted=(
            Accepted("crash-000000000002", "p", "t", "« r »"),
            Accepted("crash-000000000001", "p", "t", "r", "u"),
        ),
        merged=(Merged("crash-00000000000b", "crash-00000000000a"),),
        split=(Split("crash-00000000000c", "where"),),
    )
    path = rulings.write(tmp_path / "new", decided)
    assert set(rulings.read(path.parent).accepted) == set(decided.accepted)
    again = dataclasses.replace(decided, accepted=decided.accepted[::-1])
    text = path.read_text()
    assert text == rulings.write(tmp_path, again).read_text()
    assert "« r »" in text


@pytest.mark.parametrize(
    "text",
    ["", "[]", "{}", '{"format": 2}', "[" * 100_000, '{"format": 1, "accepted": [{"a": 1}]}'],
)
def test_a_malformed_file_is_named(tmp_path: Path, text: str) -> None:
    """Nothing is guessed, because an overlooked decision would cause issues to be filed."""
    (tmp_path / rulings.FILE).write_text(text)
    with pytest.raises(FarmError, match="is invalid: "):
        rulings.read(tmp_path)


def test_decisions_are_stored_in_the_current_repository(tmp_path: Path) -> None:
    """They are stored with the target, or in the user's project if the target is installed."""
    found = discover().found["resp"]
    assert rulings.place(found) == found.corpus
    installed = dataclasses.replace(found, corpus=Path("/v/lib/site-packages/corpus/resp"))
    (tmp_path / "pyproject.toml").write_text("[tool.fuzzfarm]\ntargets = []\n")
    (tmp_path / "deep").mkdir()
    assert rulings.place(installed, tmp_path / "deep") == tmp_path / ".fuzzfarm" / "resp"
    beside = dataclasses.replace(found, corpus=tmp_path / "checkout" / "corpus" / "resp")
    assert rulings.place(beside, tmp_path / "deep") == beside.corpus
    (tmp_path / "deep" / "pyproject.toml").write_text("[tool.fuzzfarm]\ntargets = []\n")
    assert rulings.place(beside, tmp_path / "deep").is_relative_to(tmp_path / "deep")
