"""Programs in a simulated world, under failures of hosts and links."""

from __future__ import annotations

import asyncio
import errno
import hashlib
import os
import pathlib
import subprocess
import sys
import warnings

import pytest

from fuzzfarm.targets.tests import machines
from fuzzfarm.targets.toolkit.world.hosts import World

PORT = 7


class Echo:
    """A program that answers each datagram, and records what it receives and its errors."""

    def __init__(self, host) -> None:
        self.host = host
        self.received: list[tuple[bytes, str]] = []
        self.errors: list[int] = []
        self.socket = None

    def connection_made(self, transport) -> None:
        self.socket = transport

    def connection_lost(self, _error) -> None:
        pass

    def datagram_received(self, data, source) -> None:
        self.received.append((data, source[0]))
        if data.startswith(b"?"):
            self.socket.sendto(b"!" + data[1:], source)

    def error_received(self, error) -> None:
        self.errors.append(error.errno)

    async def run(self) -> None:
        loop = asyncio.get_running_loop()
        await loop.create_datagram_endpoint(lambda: self, local_addr=("0.0.0.0", PORT))
        await asyncio.Event().wait()

    def send(self, data: bytes, name: str) -> None:
        self.socket.sendto(data, (name, PORT))


@pytest.fixture
def world():
    with World() as made:
        yield made


@pytest.fixture
def pair(world):
    """Start two hosts with their programs."""
    hosts = [world.host("a"), world.host("b")]
    programs = [host.start(Echo) for host in hosts]
    world.run(0.1)
    return (*hosts, *programs)


def test_a_question_is_answered(world, pair) -> None:
    a, b, one, other = pair
    one.send(b"?x", "b")
    world.run(1.0)
    assert other.received == [(b"?x", a.address)]
    assert one.received == [(b"!x", b.address)]


def test_a_link_is_cut_in_one_direction(world, pair) -> None:
    a, b, one, other = pair
    world.network.cut([b.address], [a.address])
    one.send(b"?x", "b")
    world.run(1.0)
    assert (len(other.received), len(one.received)) == (1, 0)
    world.network.heal()
    one.send(b"?y", "b")
    world.run(1.0)
    assert one.received == [(b"!y", b.address)]


def test_links_refuse_lose_double_and_delay(world, pair) -> None:
    a, b, one, other = pair
    link = world.network.link(a.address, b.address)
    link.refuses = True
    one.send(b"1", "b")
    assert one.errors == [errno.ENETUNREACH]
    link.refuses, link.lose, link.double = False, 1, 1
    for data in (b"2", b"3", b"4"):
        one.send(data, "b")
    link.delay_s = 5.0
    one.send(b"5", "b")
    world.run(4.9)
    assert [data for data, _ in other.received] == [b"3", b"4", b"3"]
    world.run(0.2)
    assert other.received[-1][0] == b"5"


def test_a_datagram_has_a_limit_and_a_name_is_needed(world, pair) -> None:
    _, _, one, _ = pair
    world.network.most_bytes = 10
    one.send(b"x" * 11, "b")
    one.send(b"x", "nobody")
    assert one.errors == [errno.EMSGSIZE, errno.EHOSTUNREACH]


def test_an_answer_reaches_the_next_life(world, pair) -> None:
    a, b, one, _ = pair
    world.network.link(b.address, a.address).delay_s = 3.0
    one.send(b"?x", "b")
    world.run(1.0)
    a.kill()
    later = a.start(Echo)
    world.run(3.0)
    assert later.received == [(b"!x", b.address)]
    assert one.received == []


def test_a_paused_host_catches_up(world, pair) -> None:
    _, b, one, other = pair
    b.pause()
    one.send(b"?x", "b")
    world.run(60.0)
    assert other.received == one.received == []
    b.resume()
    world.run(1.0)
    assert one.received == [(b"!x", b.address)]


def test_one_task_stands_still_while_others_go_on(world) -> None:
    """A paused task's timers fire when it resumes. A host that dies in the meantime stays dead."""

    class Two:
        def __init__(self, _host) -> None:
            self.beats, self.work = 0, 0

        async def run(self) -> None:
            other = asyncio.create_task(self.beat())
            while not other.done():
                await asyncio.sleep(1)
                self.work += 1

        async def beat(self) -> None:
            while await asyncio.sleep(1, True):
                self.beats += 1

    host = world.host("a")
    program = host.start(Two)
    world.run(2.5)
    host.pause_task(3)  # there are two tasks, so this is the second
    host.pause_task(1)
    world.run(10.0)
    assert (program.work, program.beats) == (12, 2)
    host.resume()
    world.run(0.7)
    assert (program.work, program.beats) == (13, 3)
    host.pause_task(0)
    host.pause()
    host.kill()
    again = host.start(Two)
    world.run(2.5)
    assert (program.work, program.beats) == (13, 3)
    assert (again.work, again.beats) == (2, 2)


def test_a_host_that_dies_in_a_pause_stays_dead(world, pair) -> None:
    _, b, one, other = pair
    b.pause()
    one.send(b"?x", "b")
    world.run(1.0)
    b.kill()
    b.resume()
    world.run(1.0)
    assert other.received == []
    assert not b.is_running


class Server:
    """A server that echoes lines, and sends a goodbye when it is stopped gracefully."""

    def __init__(self, host) -> None:
        self.host = host
        self.goodbye = False

    async def run(self) -> None:
        server = await asyncio.start_server(self.serve, port=8080)
        try:
            await server.serve_forever()
        finally:
            self.goodbye = True
            (self.host.folder / "goodbye").touch()

    async def serve(self, reader, writer) -> None:
        while line := await reader.readline():
            writer.write(line.upper())
            await writer.drain()
        writer.close()


class Client:
    """A client that sends a line each second over a new connection."""

    def __init__(self, host) -> None:
        self.host = host
        self.got: list[object] = []

    async def run(self) -> None:
        while True:
            try:
                reader, writer = await asyncio.open_connection("server", 8080)
                writer.write(b"line\n")
                self.got.append(await asyncio.wait_for(reader.readline(), 3))
                writer.close()
                await writer.wait_closed()
            except (OSError, TimeoutError) as error:
                self.got.append(type(error))
            await asyncio.sleep(1)


def test_streams_end_with_the_program_that_served_them(world) -> None:
    server, client = world.host("server"), world.host("client")
    program, asking = server.start(Server), client.start(Client)
    world.run(1.5)
    assert asking.got == [b"LINE\n"] * 2
    server.kill()
    world.run(1.0)
    assert asking.got.pop() is ConnectionRefusedError
    assert not program.goodbye  # it is dead, and nothing more of it runs
    again = server.start(Server)
    world.run(1.0)
    assert asking.got[-1] == b"LINE\n"
    world.network.part([server.address], [client.address])
    world.run(12.0)
    assert asking.got[-1] is TimeoutError
    server.stop()
    assert again.goodbye
    assert [path.name for path in server.folder.iterdir()] == ["goodbye"]
    server.lose_disk()
    assert list(server.folder.iterdir()) == []


def test_bytes_arrive_in_order_after_a_partition(world) -> None:
    server, client = world.host("server"), world.host("client")

    class Talker:
        def __init__(self, _host) -> None:
            self.received = b""

        async def run(self) -> None:
            reader, writer = await asyncio.open_connection("server", 8080)
            for number in range(8):
                writer.write(b"%d\n" % number)
                await asyncio.sleep(0.3)
            writer.write_eof()
            self.received = await reader.read()
            writer.close()

    server.start(Server)
    talker = client.start(Talker)
    world.run(0.5)
    world.network.cut([client.address], [server.address])
    world.run(1.0)
    world.network.heal()
    world.run(3.0)
    assert talker.received == b"".join(b"%d\n" % number for number in range(8))


def test_an_uncaught_error_of_a_program_is_raised(world) -> None:
    class Wrong:
        def __init__(self, _host) -> None:
            pass

        async def run(self) -> None:
            await asyncio.sleep(1)
            raise ValueError("a bug")

    host = world.host("a")
    host.start(Wrong)
    world.run(0.5)
    with pytest.raises(ValueError, match="a bug"):
        world.run(1.0)
    assert not host.is_running


def test_a_clock_is_set_and_time_continues(world, pair) -> None:
    a, b, *_ = pair
    before = a.time(), a.monotonic()
    a.skew_s = -3600.0
    world.run(10.0)
    assert a.time() == before[0] - 3590
    assert a.monotonic() == pytest.approx(before[1] + 10)
    assert b.time() == before[0] + 10
    assert world.waits(lambda: False, 5.0) is None
    assert world.waits(lambda: True, 5.0) == 0.0


def test_programs_end_silently_with_their_world() -> None:
    """Work that programs attempt during closing has no effect, also when closing twice."""
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        world = World()
        world.host("server").start(Server)
        world.run(1.0)
        world.close()
        world.close()


HISTORY = """
import hashlib
from fuzzfarm.targets.toolkit.world.hosts import World
from fuzzfarm.targets.toolkit.world.tests.test_world import talk
print(talk(World(seed=3)))
"""


def talk(world: World) -> str:
    """Return a digest of the messages received by programs that pick their peers at random."""
    digest = hashlib.sha256()
    names = "abcde"

    class Chatty(Echo):
        async def run(self) -> None:
            serving = asyncio.ensure_future(super().run())
            while not serving.done():
                await asyncio.sleep(self.host.random.random())
                self.send(b"?" + self.host.name.encode(), self.host.random.choice(names))

        def datagram_received(self, data, source) -> None:
            super().datagram_received(data, source)
            digest.update(data + self.host.name.encode())

    world.network.usual.spread_s, world.network.usual.loss = 0.5, 0.1
    with world:
        for name in names:
            world.host(name).start(Chatty)
        world.run(100.0)
    return digest.hexdigest()


@pytest.mark.integration
def test_a_seed_gives_one_history_in_every_process() -> None:
    histories = set()
    for seed in ("1", "2"):
        done = subprocess.run(
            [sys.executable, "-c", HISTORY],
            env={**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": os.pathsep.join(sys.path)},
            capture_output=True,
            text=True,
            check=True,
        )
        histories.add(done.stdout.strip())
    assert histories == {talk(World(seed=3))}
    assert talk(World(seed=4)) not in histories


@pytest.mark.integration
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_the_example_of_the_manual_finds_its_bug() -> None:
    """A client that retries after a late answer is counted twice.

    For brevity, the example does not close its connections.
    """
    page = pathlib.Path(__file__).parents[4] / "docs/guides/write-a-target.md"
    manual = page.read_text(encoding="utf-8").partition("## Simulate a network\n")[2]
    names: dict[str, type] = {}
    exec(manual.partition("```python\n")[2].partition("```")[0], names)
    with pytest.raises(AssertionError):
        machines.run(names["Counter"], 40, 1)
