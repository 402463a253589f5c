"""A server with a thread for each client. Run it as `flawed_server.py PORT [OPTION=VALUE...]`.

It is correct without options. `races`, `closes`, `spins`, `blocks`, `dies`, `exits` (silently) and
`exits-later` each list the commands that do so. `clients` and `bytes` are limits, and `excess` and
`full` choose what happens at them.
"""

import contextlib
import os
import socketserver
import sys
import threading

OPTIONS = dict(word.split("=") for word in sys.argv[2:])
VALUES = {}
LOCK = threading.Lock()
SLOTS = threading.Semaphore(int(OPTIONS.get("clients", 1000)))
FULL = b"-ERR the store is full\r\n"
OK = b"+OK\r\n"


def has(option, value):
    return value in OPTIONS.get(option, "").split(",")


def bulk(value):
    return b"$-1\r\n" if value is None else b"$%d\r\n%b\r\n" % (len(value), value)


def looked_up(name, key):
    value = VALUES.get(key)
    if has("races", name):
        LOCK.release()
        threading.Event().wait(0.00001)
        LOCK.acquire()
    return value


def stored(key, value):
    limit = int(OPTIONS.get("bytes", 0))
    while limit and sum(map(len, {**VALUES, key: value}.values())) > limit:
        if has("full", "evicts"):
            del VALUES[next(iter(VALUES))]
            continue
        if has("full", "dies"):
            os._exit(9)
        if has("full", "corrupts"):
            VALUES[b"m1"] = VALUES[b"m1"][:-1] + b"?"
        if has("full", "forgets") and key in VALUES:
            del VALUES[key]
        if has("full", "drops"):
            VALUES.pop(b"m2", None)
        return OK if has("full", "lies") else FULL
    VALUES[key] = value
    return OK


def answer(name, arguments):
    match name, *arguments:
        case "GET", key:
            return bulk(VALUES.get(key))
        case "SET", key, value:
            return stored(key, value)
        case "SETNX", key, value:
            is_new = looked_up(name, key) is None or has("bugs", "setnx-overwrites")
            if is_new:
                VALUES[key] = value
            return b":%d\r\n" % is_new
        case "GETSET", key, value:
            old = looked_up(name, key)
            VALUES[key] = value
            return bulk(old)
        case "DEL", *keys if keys:
            found = [key for key in dict.fromkeys(keys) if looked_up(name, key) is not None]
            for key in found:
                VALUES.pop(key, None)
            return b":%d\r\n" % len(found)
        case "RENAME", key, new:
            if key not in VALUES:
                return b"-ERR no such key\r\n"
            VALUES[new] = VALUES[key]
            if key != new or has("bugs", "rename-deletes"):
                del VALUES[key]
            return OK
        case ("FLUSHALL",):
            VALUES.clear()
            return OK
        case "GET" | "SET" | "SETNX" | "GETSET" | "DEL" | "RENAME", *_:
            return b"-ERR wrong number of arguments\r\n"
    return b"-ERR unknown command\r\n"


class Handler(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        if not SLOTS.acquire(blocking=has("excess", "waits")):
            if not has("excess", "closes"):
                self.wfile.write(b"-ERR max number of clients reached\r\n")
            return
        with contextlib.suppress(ValueError, OSError):
            self.serve()
        SLOTS.release()

    def serve(self):
        while words := self.command():
            name = words[0].upper().decode("latin-1")
            if has("closes", name):
                return
            if has("dies", name) and words[1] in VALUES:
                print(f"fatal: {name} has failed", file=sys.stderr, flush=True)
                os._exit(7)
            if has("exits", name):
                os._exit(7)
            if has("blocks", name) and words[1] in VALUES:
                threading.Event().wait()
            with LOCK:
                while has("spins", name):
                    pass
                reply = answer(name, words[1:])
            self.wfile.write(b"?\r\n" if has("garbles", name) else reply)
            if has("exits-later", name):
                os._exit(7)

    def command(self):
        count = int(self.rfile.readline()[1:])
        return [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2] for _ in range(count)]


class Server(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128


if __name__ == "__main__":
    Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
