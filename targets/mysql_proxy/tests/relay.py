"""A proxy that gives each client its own server connection: `relay.py PORT SERVER_PORT OPTIONS`.

OPTIONS is a JSON file. `slots` limits the clients, and `beyond` is the fate of a further one.
With `max_digests`, it counts the aliases of SELECTs, and answers `SHOW DIGESTS`. The other keys
inject bugs.
"""

import asyncio
import collections
import contextlib
import json
import os
import pathlib
import re
import sys

FULL = b"\xff\x10\x04#08004Too many connections"
QUIT = b"\1\0\0\0\1"
COUNTS = collections.Counter()


def counted(data):
    """Count a query, or replace the request for the counts with a query that returns them."""
    if data[5:] == b"SHOW DIGESTS":
        rows = [f"SELECT '{name}', {count}" for name, count in COUNTS.items()]
        query = b"\3" + " UNION ALL ".join(["SELECT 'other', 1", *rows]).encode()
        return len(query).to_bytes(3, "little") + b"\0" + query
    if alias := re.search(rb" AS (\w+)$", data):
        name = alias[1].decode()
        if name in COUNTS or len(COUNTS) + 1 < OPTIONS["max_digests"]:
            COUNTS[name] += 1 + (COUNTS.total() == OPTIONS.get("counts_twice"))
    return data


async def copy(reader, writer, edit):
    with contextlib.suppress(OSError), contextlib.closing(writer):
        while (data := await reader.read(65536)) and (data := edit(data)) is not None:
            writer.write(data)
            await writer.drain()


async def serve(reader, writer):
    beyond = OPTIONS.get("beyond", "waits")
    if SLOTS.locked() and beyond != "waits":
        if beyond == "error":
            writer.write(bytes([len(FULL), 0, 0, 0]) + FULL)
        writer.close()
        return
    await SLOTS.acquire()
    has_quit = False

    def request(data):
        nonlocal has_quit
        has_quit |= data == QUIT
        if any(word.encode() in data for word in OPTIONS.get("aborts", ())):
            os.abort()
        if any(word.encode() in data for word in OPTIONS.get("drops", ())):
            return None
        if "max_digests" in OPTIONS:
            data = counted(data)
        for old, new in OPTIONS.get("rewrites", {}).items():
            data = data.replace(old.encode(), new.encode())
        return b"" if any(word.encode() in data for word in OPTIONS.get("ignores", ())) else data

    def reply(data):
        if OPTIONS.get("wrong_login") and data[3:8] == b"\2\0\0\0\2":
            return data[:7] + b"\0" + data[8:]
        return data

    replies, requests = await asyncio.open_connection("127.0.0.1", int(sys.argv[2]))
    await asyncio.gather(copy(reader, requests, request), copy(replies, writer, reply))
    if not (has_quit and OPTIONS.get("leaks_on_quit")):
        SLOTS.release()


async def main():
    await (await asyncio.start_server(serve, "127.0.0.1", int(sys.argv[1]))).serve_forever()


if __name__ == "__main__":
    OPTIONS = json.loads(pathlib.Path(sys.argv[3]).read_text())
    SLOTS = asyncio.Semaphore(OPTIONS.get("slots", 1000))
    asyncio.run(main())
