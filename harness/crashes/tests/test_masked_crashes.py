"""Masking keeps secrets out of stored crashes and changes no crash ID."""

from __future__ import annotations

import dataclasses
import pathlib

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Occurrence, exact_fingerprint, named, of
from fuzzfarm.harness.crashes.rulings import Merged, Rulings, Split, whole
from fuzzfarm.harness.events.events import Envelope, Noticed, SuiteTestFinished, from_json, to_json
from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.failures.failure import MAX_MESSAGE, Failure, Frame
from fuzzfarm.harness.failures.masked import Scope, masked
from fuzzfarm.harness.jobs.logs import MOST_COPIED_BYTES, WorkerLog
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.leaky import TOKEN, environment, leaking_files, leaks
from fuzzfarm.targets.toolkit.explanations import InputClass

SECRETS = {"API_TOKEN": TOKEN, "OTHER_TOKEN": f"4711{TOKEN[::-1]}", "CUT_KEY": f"{TOKEN[:8]}-1Zz"}


def raised(message: str, statement: str = "raise ValueError(text)") -> Failure:
    frame = Frame("client", "login", 3, "client.py", statement, statement)
    return Failure("exception", "ValueError", message, frames=(frame,), text=f"E: {message}\n")


FAILURES = {
    "only in the message": raised(f"login failed: {TOKEN}", "connect(token)"),
    "in the fingerprint": raised(f"login failed for {TOKEN}"),
    "ends the fingerprint": raised(f"login failed for {SECRETS['OTHER_TOKEN']} again"),
    "cut by the fingerprint": raised(f"login failed for {SECRETS['CUT_KEY']}"),
    "cut by the title": raised("login 1" + "x" * 65 + TOKEN),
    "cut by the limit": dataclasses.replace(
        raised(("login 1" + "x" * (MAX_MESSAGE - 15) + TOKEN)[:MAX_MESSAGE]), text=""
    ),
    "in a violation": Failure("oracle", "Violation", f"login {TOKEN}", f"login {TOKEN}"),
    "in a cause": dataclasses.replace(raised("login"), chain=(raised(f"bad token {TOKEN}"),)),
}
each_failure = pytest.mark.parametrize("failure", FAILURES.values(), ids=FAILURES)


def seen(failure: Failure, run: str = "run-1") -> Occurrence:
    return Occurrence("t", "c", "s", "p", None, failure, ("client",), b"input", run, 1.0)


@each_failure
def test_the_id_is_the_same_with_and_without_masking(
    tmp_path: pathlib.Path, failure: Failure
) -> None:
    home, plain = open_home(tmp_path), of(seen(failure))
    with environment(**SECRETS):
        crash, _ = store.record(home, seen(failure))
        assert (crash.id, crash.aliases) == (plain.id, plain.aliases)
        assert exact_fingerprint(store.load(home, crash.id)) == plain.fingerprint
        assert store.record(home, seen(failure, "run-2"))[1] is False
    assert leaking_files(tmp_path) == []
    stored = store.load(home, crash.id)  # the secrets are gone by now
    assert stored.example == crash.example
    assert (named(stored).id, named(stored).aliases) == (plain.id, plain.aliases)


@each_failure
def test_a_crash_that_was_stored_unmasked_is_masked_when_it_is_read_or_written(
    tmp_path: pathlib.Path, failure: Failure
) -> None:
    home = open_home(tmp_path)
    old, _ = store.record(home, seen(failure))
    with environment(**SECRETS):
        crash = store.load(home, old.id)
        assert crash.id == old.id
        assert not leaks(repr(crash))
        store.record(home, seen(failure, "run-2"))
    assert leaking_files(tmp_path) == []


@each_failure
def test_splits_and_merges_give_the_same_ids(tmp_path: pathlib.Path, failure: Failure) -> None:
    home, plain = open_home(tmp_path), of(seen(failure))
    split = Rulings(split=(Split(plain.id, "login"),))
    part = split.ruled(plain).id
    merged = Rulings(merged=(Merged(plain.id, "crash-000000000000"),))
    with environment(**SECRETS):
        store.record(home, seen(failure))
        assert merged.ruled(store.load(home, plain.id)).id == "crash-000000000000"
        assert store.change(home, plain.id, split.ruled).id == part != plain.id
        assert split.ruled(of(seen(failure))).id == part
    stored = store.load(home, part)
    assert (split.ruled(stored).id, whole(stored).id) == (part, plain.id)
    assert leaking_files(tmp_path) == []


def test_a_part_that_was_split_without_the_secret_gets_its_id_when_it_is_seen_again(
    tmp_path: pathlib.Path,
) -> None:
    home, occurrence = open_home(tmp_path), seen(FAILURES["in a violation"])
    split = Rulings(split=(Split(occurrence.crash, "login"),))
    with environment(**SECRETS):
        store.record(home, occurrence)
    provisional = store.change(home, occurrence.crash, split.ruled).id
    with environment(**SECRETS):
        crash, is_new = store.record(home, occurrence, split)
    assert (crash.id, is_new) == (split.ruled(of(occurrence)).id, False)
    assert store.load(home, provisional).id == crash.id


def test_a_secret_in_an_input_stays_masked_where_the_variable_is_not_set(
    tmp_path: pathlib.Path,
) -> None:
    home, data = open_home(tmp_path), f"AUTH {TOKEN}\n".encode()
    with environment(**SECRETS):
        crash, _ = store.record(home, dataclasses.replace(seen(raised("no")), data=data))
    example = store.load(home, crash.id).example
    assert (example.data, example.shown) == (data, b"AUTH " + b"*" * len(TOKEN) + b"\n")


def test_a_field_does_not_reach_into_the_next_text_of_a_failure() -> None:
    shown = Demonstration(input_class=InputClass.VALID, function="parser.Function.get_window")
    failure = dataclasses.replace(raised("no attribute 'tokens'"), demonstration=shown)
    assert masked(failure, Scope()) is failure


def test_the_blob_of_a_test_case_with_a_secret_is_masked() -> None:
    failure = dataclasses.replace(raised("no"), text="@reproduce_failure('6.1', b'AXic4w==')\n")
    with environment(**SECRETS):
        assert of(seen(failure)).example.failure == failure
        crash = of(dataclasses.replace(seen(failure), data=TOKEN.encode()))
    assert crash.example.failure.text == "@reproduce_failure('6.1', b'***')\n"


@pytest.mark.parametrize(
    "event",
    [Noticed(f"a {TOKEN[:8]}…"), SuiteTestFinished(TOKEN, 1, 1.0, 1, (f"v2|{TOKEN[:8]}",), "")],
)
def test_events_are_masked_when_they_are_written_or_read(
    event: Noticed | SuiteTestFinished,
) -> None:
    envelope = Envelope("run-1", 1.0, f"job {TOKEN}", event)
    old = to_json(envelope)
    with environment(**SECRETS):
        assert not leaks(to_json(envelope) + repr(from_json(old)))
        assert type(from_json(old).event) is type(event)


@pytest.mark.integration
@pytest.mark.core
def test_a_log_never_holds_a_secret(tmp_path: pathlib.Path) -> None:
    log = WorkerLog(tmp_path)
    with environment(**SECRETS), log.open() as file:
        file.write(f"{TOKEN}\n".encode() * MOST_COPIED_BYTES + b"last line")
        file.flush()
        assert leaking_files(tmp_path) == []
        log.close()
    assert leaking_files(tmp_path) == []
    assert (tmp_path / "log.txt").read_text().endswith("***\nlast line")
