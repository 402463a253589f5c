"""One protocol on each kind of I/O. It rejects messages, and has the bug in `GOSSIP_BUG`."""

import asyncio
import contextlib
import json
import struct
import time

from fuzzfarm.targets.gossip.tests.samples import Replica, has_bug


class ProtocolError(Exception):
    pass


class Plain:
    """Heartbeats that are sent twice, so that even a healthy cluster rejects half of them."""

    def __init__(self, name, seeds, generation, secret):
        self.name, self.seeds, self.secret = name, seeds, secret.decode()
        self.generation, self.beat, self.latest, self.seen = generation, 0, {}, {}

    def members(self):
        patience = 1e9 if has_bug("ghost") else 8
        return [name for name, seen in self.seen.items() if time.monotonic() - seen < patience]

    def tick(self):
        self.beat += 1
        data = f"{self.secret} {self.name} {self.generation} {self.beat}".encode()
        return [(peer, data) for peer in self.seeds] * 2

    def receive(self, data):
        words = data.decode(errors="replace").split()
        if not has_bug("short") and len(words) != 4:
            raise ValueError("malformed")
        secret, name, *numbers = words
        if secret != self.secret or not all(map(str.isdecimal, numbers)):
            raise ValueError("foreign")
        version = [*map(int, numbers)]
        if version <= self.latest.get(name, []):
            raise ProtocolError("stale")
        if version[1] > 9:
            self.read_long_beat()
        self.latest[name], self.seen[name] = version, time.monotonic()

    def read_long_beat(self):
        if has_bug("value"):
            raise ValueError("two digits")
        if has_bug("own"):
            raise ProtocolError("two digits")
        if has_bug("accident"):
            self.latest.pop("two digits")


class PlainCatching(Plain):
    def receive(self, data):
        with contextlib.suppress(Exception):
            super().receive(data)


class Dropping(Plain):
    """A node that catches the errors of a message in the function that raises them."""

    def receive(self, data):
        try:
            _, name, _, beat = data.decode().split()
            struct.pack("B" if has_bug("one-byte") else "Q", 20 * int(beat))
        except (ValueError, struct.error):
            return
        try:
            self.latest[name] += 1
        except KeyError:
            self.latest[name] = 1
        self.seen[name] = time.monotonic()


class Datagrams(asyncio.DatagramProtocol):
    def __init__(self, host, join, generation, secret):
        self.core = Plain(host.name, join, generation, secret)
        self.members, self.loop = self.core.members, asyncio.get_running_loop()

    async def run(self):
        await self.listen()
        while True:
            await asyncio.sleep(1)
            for peer, data in self.core.tick():
                self.send(peer, data)

    async def listen(self):
        self.transport, _ = await self.loop.create_datagram_endpoint(lambda: self, ("", 9))

    def send(self, peer, data):
        self.transport.sendto(data, (peer, 9))

    def datagram_received(self, data, _addr):
        self.core.receive(data)


class Queued(Datagrams):
    """A node with a background task that nothing awaits."""

    async def listen(self):
        self.queue, self.task = asyncio.Queue(), asyncio.create_task(self.consume())
        await super().listen()

    def datagram_received(self, data, _addr):
        self.queue.put_nowait(data)

    async def consume(self):
        while True:
            try:
                self.core.receive(await self.queue.get())
            except Exception as error:
                if not self.survives(error):
                    raise

    def survives(self, error):
        return str(error) in ("malformed", "foreign", "stale")


class Catching(Queued):
    def survives(self, _error):
        return True


class Streams(Datagrams):
    async def listen(self):
        await asyncio.start_server(self.serve, "", 9)

    def send(self, peer, data):
        self.sending = asyncio.create_task(self.deliver(peer, data))

    async def deliver(self, peer, data):
        with contextlib.suppress(OSError):
            _, writer = await asyncio.open_connection(peer, 9)
            writer.write(data)
            writer.close()

    async def serve(self, reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            self.core.receive(await reader.read())


class Framed(Plain):
    """A node whose messages begin with their length."""

    def tick(self):
        return [(peer, struct.pack(">Q", len(data)) + data) for peer, data in super().tick()]

    def receive(self, data):
        size = int.from_bytes(data[:8])
        # The bug spares the sizes that could be allocated, for the sake of the test's machine.
        if size > len(data) and not (has_bug("length") and size > 2**50):
            raise ValueError("truncated")
        body = bytearray(size)
        body[:] = data[8 : 8 + size]
        super().receive(bytes(body))


class Paging(Replica):
    """A replica that sends each entry in a message of its own."""

    def tick(self):
        if has_bug("whole"):
            return super().tick()
        pages = [{}, *({key: entry} for key, entry in self.entries.items())]
        return [(peer, json.dumps(page)) for peer in self.seeds for page in pages]

    def receive(self, data, sender, now):
        if has_bug("deletion") and '""' in data:
            raise ValueError("an empty value")
        if has_bug("farewell") and data == "null":
            raise ValueError("no entries")
        super().receive(data, sender, now)
