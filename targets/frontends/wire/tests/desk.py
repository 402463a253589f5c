"""A line server with habits that a test chooses.

Usage: `python desk.py PORT [HABIT...]`. It dies if a client that has sent `open` sends `store` with
more than eight bytes.
"""

import contextlib
import os
import select
import socket
import sys
import threading

HABITS = set(sys.argv[2:])
LOCK = threading.Lock()
DOORS = []


def answer(line, state):
    word, _, rest = line.strip().partition(b" ")
    with LOCK:
        if word == b"nap" and "jams" in HABITS:
            threading.Event().wait(0.5)
    if word == b"jam" and "jams" in HABITS:
        LOCK.acquire()
    elif word == b"leave" and "jams" in HABITS:
        DOORS[0].shutdown(socket.SHUT_RDWR)
    elif word == b"wait" and "jams" in HABITS:
        threading.Event().wait()
    elif word == b"open":
        state.add("open")
    elif word == b"store" and "open" in state and len(rest) > 8:
        print("the drawer is full", flush=True)
        os._exit(3)
    elif word == b"halt":
        os._exit(0)
    elif word == b"hold":
        state.add("held")
    elif word == b"spin" and "spins" in HABITS:
        while True:
            pass
    elif word == b"login":
        return b"welcome\n" if rest == os.environb.get(b"DESK_PASSWORD") else b"denied\n"
    return b"done " + word + b"\n" if word in (b"open", b"store", b"hold") else b"unknown\n"


def is_early(client):
    """Return whether the client sends or closes within the pause before a strict reply."""
    return "strict" in HABITS and bool(select.select([client], [], [], 0.01)[0])


def serve(client):
    state = set()
    with client, contextlib.suppress(OSError), client.makefile("rb", 0) as lines:
        if "strict" in HABITS:
            if is_early(client):
                return
            client.sendall(b"hello\n")
        for line in lines:
            if is_early(client):
                return
            client.sendall(answer(line, state))
        if "held" in state:
            threading.Event().wait()


if __name__ == "__main__":
    with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as door:
        DOORS.append(door)
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=serve, args=(door.accept()[0],), daemon=True).start()
        threading.Event().wait()
