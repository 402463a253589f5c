"""A correct server with only GET, SET and DEL. Run it as `small_server.py PORT [QUIRK...]`."""

import os
import socketserver
import sys
import threading

QUIRKS = set(sys.argv[2:])
VALUES = {}
LOCK = threading.Lock()


def rejection(name):
    if "closes" in QUIRKS:
        return None
    if "own-words" in QUIRKS:
        return b"-Sorry, %b is beyond me\r\n" % name.lower()
    return b"-ERR unknown command\r\n"


def answer(words):
    match [words[0].upper(), *words[1:]]:
        case [b"GET", key] if key not in VALUES:
            return b"$0\r\n\r\n" if "wrong-get" in QUIRKS else b"$-1\r\n"
        case [b"GET", key]:
            return b"$%d\r\n%b\r\n" % (len(VALUES[key]), VALUES[key])
        case [b"SET", _, b"fatal"]:
            print("fatal: the value cannot be stored", file=sys.stderr, flush=True)
            os._exit(7)
        case [b"SET", key, value]:
            VALUES[key] = value
            return b"+OK\r\n"
        case [b"DEL", key]:
            return b":%d\r\n" % (VALUES.pop(key, None) is not None)
        case [b"GET" | b"SET" | b"DEL", *_] if "closes" not in QUIRKS:
            return b"-ERR wrong number of arguments\r\n"
    if "dies-of-unknown" in QUIRKS and words[0] == b"FLUSHALL":
        os._exit(8)
    return rejection(words[0])


class Handler(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        try:
            while words := self.command():
                if "no-pipelines" in QUIRKS:  # discard the data that arrived after the command
                    self.rfile = self.connection.makefile("rb")
                with LOCK:
                    reply = answer(words)
                if reply is None:
                    return
                self.wfile.write(reply)
        except (ValueError, OSError):
            pass

    def command(self):
        count = int(self.rfile.readline()[1:])
        return [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2] for _ in range(count)]


class Server(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128


if __name__ == "__main__":
    Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
