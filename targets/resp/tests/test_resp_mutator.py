"""The mutator is deterministic, respects the size limit, is fast, and reaches edge cases."""

from __future__ import annotations

import pathlib
import random
import time
from collections.abc import Callable

import pytest

from fuzzfarm.targets.resp.checks.specification import RESP2_FORMS, RESP3_FORMS, messages
from fuzzfarm.targets.resp.inputs import grammar
from fuzzfarm.targets.resp.inputs.frames import ProtocolError
from fuzzfarm.targets.resp.reference.parser import Decoder

SEEDS = pathlib.Path(__file__).parents[3] / "corpus" / "resp" / "seeds"


def chain(seed: int, count: int, data: bytes, max_size: int = 4096) -> list[bytes]:
    """Return `data` and `count` mutations, each of the previous result or of `data` again."""
    draw = random.Random(seed)
    found = [data]
    for at in range(count):
        found.append(grammar.mutate(found[-1] if at % 4 else data, max_size, draw))
    return found


def test_the_same_random_state_gives_the_same_bytes() -> None:
    data = b"*2\r\n+a\r\n$1\r\nb\r\n"
    assert chain(1, 200, data) == chain(1, 200, data)
    assert chain(1, 200, data) != chain(2, 200, data)


@pytest.mark.integration
def test_mutations_respect_the_size_limit() -> None:
    for path in sorted(SEEDS.iterdir()):
        for size in (0, 1, 17, 300):
            assert all(len(data) <= size for data in chain(3, 20, path.read_bytes(), size)[1:])


def test_invalid_streams_can_be_mutated() -> None:
    draw = random.Random(4)
    for _ in range(2000):
        grammar.mutate(draw.randbytes(draw.randrange(40)), 4096, draw)


@pytest.mark.integration
def test_mutations_make_aggregates_the_keys_of_maps() -> None:
    """Such maps appear quickly, although no seed contains one."""
    draw = random.Random(5)
    pool = [path.read_bytes() for path in sorted(SEEDS.iterdir())]
    pool = [data for data in pool if not has_aggregate_key(data)]
    found = sum(
        has_aggregate_key(grammar.mutate(draw.choice(pool), 4096, draw)) for _ in range(3000)
    )
    assert found > 20


def has_aggregate_key(data: bytes) -> bool:
    frames = messages(data[:4000], RESP2_FORMS | RESP3_FORMS)
    maps = (node for frame in frames for node in frame.nodes if node.form == "%")
    return any(key.form in "*~%" for node in maps for key in node.keys)


@pytest.mark.integration
def test_mutations_reach_length_and_depth_limits() -> None:
    """Starting from one small stream, they trigger each of these parse errors."""
    reasons = set()
    for data in chain(6, 6000, b"*1\r\n$1\r\na\r\n"):
        try:
            Decoder(resp3=True).feed(data)
        except ProtocolError as error:
            reasons.add(str(error).partition(":")[0])
    assert {
        "array nesting deeper than 32 levels",
        "invalid multibulk length",
        "invalid bulk length",
        "invalid integer",
        "unexpected type byte",
        "invalid verbatim string",
        "invalid boolean",
    } <= reasons


@pytest.mark.integration
def test_the_mutator_is_fast() -> None:
    """Mutating a small stream takes less time than 1,000 iterations of an addition loop."""
    data = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
    draw = random.Random(7)

    def mutated() -> None:
        for _ in range(500):
            grammar.mutate(data, 4096, draw)

    def added() -> None:
        total = 0
        for number in range(500 * 1000):
            total += number

    def used_s(action: Callable[[], None]) -> float:
        start = time.thread_time()
        action()
        return time.thread_time() - start

    assert min(used_s(mutated) / used_s(added) for _ in range(6)) < 1


def test_no_seed_kills_hiredis_3_1_by_itself() -> None:
    """No seed has a map with an aggregate as its key, so the mutator has to generate one."""
    assert not [path.name for path in SEEDS.iterdir() if has_aggregate_key(path.read_bytes())]
