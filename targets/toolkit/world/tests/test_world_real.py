"""The same programs on real sockets, with enough failures to show that these reach them."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import os
import pathlib
import sys

import pytest

from fuzzfarm.targets.toolkit.world.namespaces import ApartWorld
from fuzzfarm.targets.toolkit.world.real_sockets import RealWorld
from fuzzfarm.targets.toolkit.world.tests.test_world import Client, Echo, Server


@pytest.fixture(params=[RealWorld, ApartWorld])
def kind(request):
    """Return a kind of world. Skip it if the machine does not allow namespaces."""
    try:
        request.param().close()
    except OSError as error:
        pytest.skip(f"no network namespaces here: {error}")
    return request.param


@pytest.fixture
def world(kind):
    with kind() as made:
        yield made


def test_datagrams_go_over_loopback(world) -> None:
    a, b = world.host("a"), world.host("b")
    one, other = a.start(Echo), b.start(Echo)
    assert world.waits(lambda: None not in (one.socket, other.socket), 10) is not None
    one.send(b"?x", "b")
    assert world.waits(lambda: one.received, 10) is not None
    assert one.received == [(b"!x", b.address)]
    world.network.cut([a.address], [b.address])
    one.send(b"?lost", "b")
    other.send(b"last", "a")
    assert world.waits(lambda: len(one.received) > 1, 10) is not None
    assert [data for data, _ in other.received] == [b"?x"]
    world.network.heal()
    b.pause()
    one.send(b"?y", "b")
    world.run(0.3)
    assert len(one.received) == 2
    b.resume()
    assert world.waits(lambda: len(one.received) > 2, 10) is not None


@pytest.mark.integration
def test_streams_end_with_their_server(world) -> None:
    server, client = world.host("server"), world.host("client")
    server.start(Server)
    asking = client.start(Client)
    assert world.waits(lambda: b"LINE\n" in asking.got, 20) is not None
    server.kill()
    assert world.waits(lambda: ConnectionRefusedError in asking.got, 20) is not None
    server.start(Server)
    count = asking.got.count(b"LINE\n")
    assert world.waits(lambda: asking.got.count(b"LINE\n") > count, 20) is not None


def test_sent_data_arrives_after_the_sender_dies(world) -> None:
    a, b = world.host("a"), world.host("b")
    one, other = a.start(Echo), b.start(Echo)
    assert world.waits(lambda: None not in (one.socket, other.socket), 10) is not None
    world.network.link(a.address, b.address).delay_s = 0.5
    one.send(b"late", "b")
    a.kill()
    assert world.waits(lambda: other.received, 10) is not None


@pytest.mark.parametrize("kind", [ApartWorld], indirect=True)
def test_a_stream_is_affected_by_its_link(kind) -> None:
    """This holds between namespaces. On loopback, an existing stream survives a partition."""

    class Talker:
        def __init__(self, _host) -> None:
            self.received: list[bytes] = []
            self.writer = None

        async def run(self) -> None:
            reader, self.writer = await asyncio.open_connection("server", 8080)
            while line := await reader.readline():
                self.received.append(line)

    with kind() as world:
        server, client = world.host("server"), world.host("client")
        server.start(Server)
        talker = client.start(Talker)
        assert world.waits(lambda: talker.writer is not None, 20) is not None
        world.network.cut([client.address], [server.address])
        talker.writer.write(b"one\n")
        world.run(0.5)
        assert talker.received == []
        world.network.heal()
        talker.writer.write(b"two\n")
        assert world.waits(lambda: len(talker.received) == 2, 20) is not None
        assert talker.received == [b"ONE\n", b"TWO\n"]


class Eager:
    """A client that endlessly connects, sends and disconnects, by stream and by datagram."""

    def __init__(self, host) -> None:
        pass

    async def run(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            with contextlib.suppress(OSError):
                _, writer = await asyncio.open_connection("server", 8080)
                writer.write(b"line\n")
                await asyncio.sleep(0)
                writer.close()
            socket, _ = await loop.create_datagram_endpoint(
                asyncio.DatagramProtocol, local_addr=("0.0.0.0", 7)
            )
            socket.sendto(b"x", ("server", 7))
            await asyncio.sleep(0)
            socket.close()


@pytest.mark.parametrize("is_killed_first", [False, True])
@pytest.mark.nightly
def test_whenever_a_world_ends_all_of_its_sockets_are_closed(
    monkeypatch, kind, is_killed_first
) -> None:
    complaints: list[object] = []
    monkeypatch.setattr(
        sys, "unraisablehook", lambda unraisable: complaints.append(unraisable.exc_value)
    )

    def sockets() -> int:
        open_now = pathlib.Path("/proc/self/fd").iterdir()
        return sum("socket:" in os.path.realpath(one) for one in open_now)

    async def turn(count: int) -> None:
        for _ in range(count):
            await asyncio.sleep(0)

    gc.collect()
    complaints.clear()
    before = sockets()
    for count in range(30):
        with kind() as world:
            hosts = [world.host("server"), world.host("client")]
            for host, program in zip(hosts, [Server, Eager], strict=True):
                host.start(program)
            world.loop.run_until_complete(turn(count))
            if is_killed_first:
                for host in hosts:
                    host.kill()
                world.run(0.0)
        assert sockets() <= before
        del world, hosts, host
    gc.collect()
    assert complaints == []
