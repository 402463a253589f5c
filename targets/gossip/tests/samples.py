"""Small nodes of each shape. They are correct unless the variable `GOSSIP_BUG` names a bug."""

import asyncio
import json
import os
import random
import time


def has_bug(name):
    return os.environ.get("GOSSIP_BUG") == name


class Heartbeats:
    """Heartbeat gossip, which reads the clock and draws random numbers itself."""

    def __init__(self, node_id, peers, incarnation=0):
        self.name, self.peers = node_id, set(peers)
        self.beats = {node_id: [0 if has_bug("restart") else incarnation, 0]}
        self.seen = {}

    def members(self):
        return {name: time.monotonic() - seen < 10 for name, seen in self.seen.items()}

    def tick(self):
        self.beats[self.name][1] += 1
        alive = self.members()
        self.peers |= set(alive)
        peers = [it for it in sorted(self.peers) if alive.get(it, True) or not has_bug("heal")]
        return [(peer, self.beats) for peer in random.sample(peers, min(2, len(peers)))]

    def receive(self, table):
        for name, beat in table.items():
            known = self.beats.get(name, [])
            if name != self.name and (beat > known or (beat == known and has_bug("ghost"))):
                self.beats[name], self.seen[name] = beat, time.monotonic()
        table.clear()  # the sender must not notice this


class Unforgiving:
    """Pings that never accept an incarnation again once it has timed out."""

    def __init__(self, name, seeds, generation, send):
        self.name, self.generation, self.send = name, generation, send
        self.seeds, self.seen, self.dead = seeds, {}, set()

    @property
    def members(self):
        return {self.name, *(name for name, _ in self.seen)}

    def tick(self, now_ms):
        self.dead |= {life for life, seen_ms in self.seen.items() if now_ms - seen_ms > 2500}
        self.seen = {life: seen for life, seen in self.seen.items() if life not in self.dead}
        for peer in self.seeds:
            self.send(peer, ("ping", self.generation))

    def receive(self, sender, message, now_ms):
        kind, generation = message
        if (sender, generation) not in self.dead:
            self.seen[sender, generation] = now_ms
        return [(sender, ("ack", self.generation))] if kind == "ping" else None


class Replica:
    """A node that sends its whole map to everyone, and can leave."""

    def __init__(self, name, seeds):
        self.name, self.seeds, self.seen, self.entries = name, seeds, {}, {}

    def live_nodes(self, now):
        return [name for name, seen in self.seen.items() if now - seen < 20]

    def tick(self):
        return [(peer, json.dumps(self.entries)) for peer in self.seeds]

    def leave(self):
        return [] if has_bug("leave") else [(peer, "null") for peer in self.seeds]

    def receive(self, data, sender, now):
        entries = json.loads(data)
        self.seen[sender] = 0 if entries is None else now
        for key, entry in (entries or {}).items():
            width = 1 if has_bug("tie") else 3
            if entry[:width] > self.entries.get(key, [])[:width]:
                self.entries[key] = entry

    def set(self, key, value):
        if has_bug("version"):
            self.entries[key] = [1, self.name, value]
        elif not has_bug("lose"):
            self.entries[key] = [self.entries.get(key, [0])[0] + 1, self.name, value]

    def delete(self, key):
        self.set(key, "")
        if has_bug("tombstone"):
            del self.entries[key]

    def get(self, key):
        return self.entries[key][2] or None


class OverUdp(asyncio.DatagramProtocol):
    """An asyncio node that knows its members only by their addresses."""

    def __init__(self, host, join):
        self.address, self.peers = (host.address, 9), {(address, 9) for address in join}
        self.loop, self.seen = asyncio.get_running_loop(), {}

    async def run(self):
        transport, _ = await self.loop.create_datagram_endpoint(lambda: self, self.address)
        while True:
            for peer in sorted(self.peers):
                transport.sendto(b"here", peer)
            await asyncio.sleep(1 + random.random())

    def datagram_received(self, _data, addr):
        if has_bug("raises") and addr in self.seen and addr not in self.members():
            raise KeyError(addr)
        self.seen[addr] = time.time()

    def members(self):
        return [address for address, seen in self.seen.items() if time.time() - seen < 10]


class WithoutReceivers(Heartbeats):
    def tick(self):
        return b"hello"


class WithRecords(Heartbeats):
    def members(self):
        return {"a": object()}


class WithConfiguration(Heartbeats):
    def __init__(self, name, seeds, configuration):
        super().__init__(name, seeds, configuration.incarnation)


class WithLateRecords(Heartbeats):
    def alive(self):
        return [{"name": name} for name in self.seen]


class WithoutSeeds(Heartbeats):
    def __init__(self, name):
        super().__init__(name, ())


class Publisher:
    """A node that adds up the elapsed time, and whose map cannot delete."""

    def __init__(self, name, seeds):
        self.replica, self.now = Replica(name, seeds), 0
        self.put, self.get = self.replica.set, self.replica.get

    def tick(self, dt):
        self.now += dt
        return self.replica.tick()

    def handle(self, data, sender):
        self.replica.receive(data, sender, self.now)

    def alive(self):
        return self.replica.live_nodes(self.now)
