"""The catalogue's replies are valid in both protocols, and clients that mishandle them are
detected.
"""

from __future__ import annotations

import dataclasses
import pathlib
import random
from collections.abc import Callable
from typing import Any

import pytest

from fuzzfarm.targets.resp.checks.normalizing import view
from fuzzfarm.targets.resp.inputs.frames import (
    RESP2,
    Array,
    Bulk,
    Double,
    Frame,
    Integer,
    Map,
    Set,
    children,
)
from fuzzfarm.targets.resp.inputs.frames import encode as canonical
from fuzzfarm.targets.resp.interface import run
from fuzzfarm.targets.resp.subjects.redis_py import replies, reply_input
from fuzzfarm.targets.resp.subjects.redis_py.catalogue import CATALOGUE
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.exchange import leaves, older, spelled
from fuzzfarm.targets.resp.subjects.redis_py.clients import Clients, Way
from fuzzfarm.targets.resp.tests import adapters as subjects
from fuzzfarm.targets.toolkit.oracles import Violation

SEEDS = sorted((pathlib.Path(__file__).parents[3] / "corpus/resp/replies").iterdir())
HASH = b"%1\r\n$1\r\na\r\n$1\r\nb\r\n"


@pytest.fixture(scope="module")
def clients() -> Clients:
    pytest.importorskip("redis")
    return Clients()


def drawn(name: bytes, times: int) -> list[reply_input.ReplyDecisions]:
    rng = random.Random(name)
    return [reply_input.ReplyDecisions(rng.randbytes(at * 3)) for at in range(times)]


def altered(change: Callable[[Any], None], ways: tuple[Way, ...] = replies.WAYS) -> Clients:
    """Return redis-py with `change` applied to the clients whose configuration is in `ways`."""

    class Altered(Clients):
        def _client(self, way: Way) -> Any:
            client = super()._client(way)
            if dataclasses.replace(way, decode=False, pipelined=False) in ways:
                change(client)
            return client

    return Altered()


def frames_of(frame: Frame) -> list[Frame]:
    found = [frame]
    for inside in found:
        found.extend(children(inside))
    return found


@pytest.mark.parametrize("name", CATALOGUE)
def test_every_reply_is_valid_in_both_protocols(name: bytes) -> None:
    """The reference parses each as one frame, and the RESP2 form contains no RESP3 types."""
    for draw in drawn(name, 8):
        exchange = CATALOGUE[name](draw)
        old = older(exchange.older or exchange.reply)
        assert all(isinstance(frame, RESP2) for frame in frames_of(old))
        for frame, reader in (
            (old, subjects.reference()),
            (exchange.reply, subjects.reference_resp3()),
        ):
            outcome = run(reader, [canonical(frame)])
            assert outcome.error is None
            assert view(outcome.frames) == view([frame])


@pytest.mark.parametrize("name", CATALOGUE)
def test_the_installed_release_has_every_command(name: bytes, clients: Clients) -> None:
    """A misspelled method or argument would silently exclude a catalogue entry."""
    for draw in drawn(name, 8):
        assert clients.supports(CATALOGUE[name](draw))


def test_the_installed_release_passes_on_the_seeds(clients: Clients) -> None:
    for path in SEEDS:
        assert reply_input.read(path.read_bytes()) is not None
        replies.check(path.read_bytes(), clients)


def test_an_input_without_a_known_command_is_ignored(clients: Clients) -> None:
    for data in (b"", b"\n", b"NO SUCH\n\x00", b"\xff"):
        replies.check(data, clients)


@pytest.mark.parametrize("asynchronous", [False, True])
@pytest.mark.parametrize("pipelined", [False, True])
@pytest.mark.parametrize("hiredis", [False, True])
def test_a_client_returns_the_queued_reply(
    clients: Clients, asynchronous: bool, pipelined: bool, hiredis: bool
) -> None:
    """This holds in every configuration, and again after an error."""
    way = Way(3, asynchronous=asynchronous, pipelined=pipelined, hiredis=hiredis)
    if not clients.can(way):
        pytest.skip("this release has no such way")
    queued = [b"+OK\r\n", b"+QUEUED\r\n", b"*1\r\n" + HASH] if pipelined else [HASH]
    for _ in range(2):
        assert clients.ask(way, lambda client: client.hgetall("k"), list(queued)) == {b"a": b"b"}
        with pytest.raises(clients.errors.RedisError):
            clients.ask(way, lambda client: client.hgetall("k"), [b"-ERR no\r\n"] * 3)


def test_a_callback_that_drops_map_entries_is_found() -> None:
    pytest.importorskip("redis")
    subject = altered(
        lambda client: client.set_response_callback("HGETALL", lambda _reply, **_options: {})
    )
    with pytest.raises(Violation, match="HGETALL: the returned value lacks data from the reply"):
        replies.check(b"HGETALL\n\0\0\0\0\x01", subject)


def test_an_undocumented_return_type_is_found() -> None:
    """The faulty callback returns a list instead of a number."""
    pytest.importorskip("redis")
    subject = altered(
        lambda client: client.set_response_callback("TTL", lambda reply, **_options: [reply])
    )
    with pytest.raises(Violation, match=r"TTL: .* undocumented type: list instead of int"):
        replies.check(b"TTL\n", subject)


@pytest.mark.parametrize(
    ("change", "what"), [(1, "asyncio"), (2, "the parser in C"), (3, "a transaction")]
)
def test_a_value_that_depends_on_the_client_configuration_is_found(change: int, what: str) -> None:
    pytest.importorskip("redis")
    pytest.importorskip("hiredis")
    (step,) = replies.CHANGES[change]
    assert replies.STEPS[step] == what
    if step == "pipelined":
        plain = (Way(2),)
        other = altered(_forget_in_pipelines, plain)
    else:
        other = altered(
            lambda client: client.set_response_callback("GET", lambda reply, **_: [reply]),
            (dataclasses.replace(Way(2), **{step: True}),),
        )
    with pytest.raises(Violation, match="returns a different value") as caught:
        replies.check(b"GET\n\0%c\0\0\0\x01" % change, other)
    assert caught.value.oracle == f"replies: GET: it depends on {what}"


def _forget_in_pipelines(client: Any) -> None:
    pipeline = client.pipeline

    def changed(*arguments: Any, **options: Any) -> Any:
        made = pipeline(*arguments, **options)
        made.response_callbacks = {"GET": lambda reply, **_options: [reply]}
        return made

    client.pipeline = changed


def test_an_exception_of_a_callback_propagates() -> None:
    """An undocumented exception must reach the engine."""
    pytest.importorskip("redis")

    def broken(reply: object, **_options: object) -> object:
        raise KeyError(reply)

    subject = altered(lambda client: client.set_response_callback("GET", broken))
    with pytest.raises(KeyError):
        replies.check(b"GET\n\0\0\0\0\0\x01", subject)


def test_rejecting_a_valid_reply_is_found() -> None:
    redis = pytest.importorskip("redis")

    def refuse(_reply: object, **_options: object) -> object:
        raise redis.exceptions.InvalidResponse("no")

    subject = altered(lambda client: client.set_response_callback("GET", refuse))
    with pytest.raises(Violation, match=r"GET: .* rejects a well-formed reply: InvalidResponse"):
        replies.check(b"GET\n", subject)


def test_numbers_are_compared_as_numbers_and_texts_as_texts() -> None:
    """The protocols encode numbers in several ways. Other values are compared unchanged."""
    for left, right in (
        (b"1.50", 1.5),
        (b"3", 3.0),
        (True, b"1"),
        (b"a", "a"),
        (2**63, b"%d" % 2**63),
    ):
        assert replies._plain(left) == replies._plain(right)
    assert replies._plain(b"1.5") != replies._plain(b"1.6")
    assert replies._plain("a") != replies._plain("b")


def test_equal_values_of_different_types_are_distinguished() -> None:
    """For example, a tuple differs from a list, and 1 differs from True."""
    assert replies._same({b"a": [1, (2.0, None)]}, {b"a": [1, (2.0, None)]})
    for left, right in ((1, True), ([1], (1,)), ({"a": 1}, {"a": 1.0}), ([1], [1, 2]), (b"", "")):
        assert not replies._same(left, right)


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (0.1, b"0.1"),
        (-12.25, b"-12.25"),
        (1e-7, b"1e-7"),
        (-1.5e-7, b"-1.5e-7"),
        (0.000123, b"0.000123"),
        (1e15, b"1000000000000000"),
        (1e21, b"1e+21"),
        (1.5e300, b"1.5e+300"),
        (1.7732526297292595e18, b"1773252629729259520"),
        (-0.0, b"-0"),
        (float("-inf"), b"-inf"),
    ],
)
def test_doubles_are_formatted_as_servers_do(value: float, text: bytes) -> None:
    """The format has the fewest digits, and an exponent if that is shorter."""
    assert spelled(value) == text
    assert float(text) == value


def test_resp3_replies_are_converted_to_resp2() -> None:
    """Maps are flattened, sets become arrays, and doubles become strings."""
    new = Map(((Bulk(b"a"), Double(1.5)), (Bulk(b"b"), Set((Integer(1),)))))
    assert older(new) == Array((Bulk(b"a"), Bulk(b"1.5"), Bulk(b"b"), Array((Integer(1),))))
    assert sorted(map(repr, leaves(new))) == ["1", "1.5", "b'a'", "b'b'"]
    assert [spelled(value) for value in (3.0, float("inf"), 1e21)] == [b"3", b"inf", b"1e+21"]


def test_choices_are_derived_from_bytes() -> None:
    """Any byte string works. Once it runs out, the simplest choice is made."""
    source = reply_input.ReplyDecisions(b"\x05\xff\x01")
    assert source.integer(0, 9) == 5
    assert source.chance(0.1)
    assert source.choice("abc") == "b"
    assert source.integer(3, 70000) == 3
    assert not source.chance(0.9)
    assert source.binary(2, 4) == b"\0\0"


def test_tokens_and_mutations_keep_a_valid_command_line() -> None:
    """The command line is one token. A mutation keeps the command or selects another one."""
    data = b"XREAD\n\x01\x02"
    assert reply_input.tokens(data) == [b"XREAD\n", b"\x01", b"\x02"]
    rng = random.Random(1)
    for _ in range(300):
        changed = reply_input.mutate(data, 200, rng)
        assert len(changed) <= 200
        assert reply_input.read(changed) is not None
    found = {reply_input.mutate(b"", 100, rng).partition(b"\n")[0] for _ in range(4000)}
    assert found == set(reply_input.NAMES)
