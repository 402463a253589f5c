"""Recorded traffic becomes a bounded number of short, distinct seeds."""

from __future__ import annotations

import itertools

import pytest

from fuzzfarm.targets.frontends.wire.recording import saving, transcripts
from fuzzfarm.targets.frontends.wire.recording.transcripts import Recording
from fuzzfarm.targets.toolkit.wire import dialogs
from fuzzfarm.targets.toolkit.wire.dialogs import RECEIVE, SEND


def recorded(requests):
    recording = Recording()
    number = recording.connected()
    for request in requests:
        recording.add(number, SEND, request)
        recording.add(number, RECEIVE, b"ok\n")
    recording.closed(number)
    return recording


def sends(seed):
    return [message.data for message in seed if message.direction == SEND]


def test_a_long_connection_keeps_only_its_new_parts_each_after_the_login():
    requests = [b"login me\n", *(b"get key%d\n" % n for n in range(2000)), b"drop key1\n"]
    first, second = recorded(requests).seeds
    assert sends(first) == requests[: transcripts.MOST_SENDS]
    assert (sends(second)[0], sends(second)[-1]) == (b"login me\n", b"drop key1\n")


@pytest.mark.integration
def test_the_number_and_the_size_of_seeds_are_bounded(tmp_path):
    words = (bytes(word) + b"\n" for word in itertools.product(range(97, 117), repeat=3))
    recording = recorded([b"put " + bytes(1 << 20), *words])
    assert len(recording.seeds) == transcripts.MOST_SEEDS
    assert recording.dropped > 0
    assert recording.truncated == 1
    saving.save(recording.seeds[:1], tmp_path, b"")
    (file,) = tmp_path.iterdir()
    assert len(dialogs.read(file.read_bytes())[0].data) == transcripts.MOST_MESSAGE_BYTES


def test_clients_that_take_turns_give_a_seed_with_both():
    recording = Recording()
    one, other = recording.connected(), recording.connected()
    for number, request in ((one, b"lock\n"), (other, b"try\n"), (one, b"unlock\n")):
        recording.add(number, SEND, request)
        recording.add(number, RECEIVE, b"ok\n")
    recording.closed(one)
    recording.closed(other)
    assert [*map(sends, recording.seeds)] == [
        [b"lock\n", b"unlock\n"],
        [b"try\n"],
        [b"lock\n", b"try\n", b"unlock\n"],
    ]
