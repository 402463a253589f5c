"""A server of lines whose commands make it fail in different ways. Its argument is the port."""

import os
import pathlib
import signal
import socket
import sys
import threading
import time
import traceback


def look_up():
    return {}["absent"]


def leave(code, words):
    print(words, flush=True)
    os._exit(code)


def answer(word):
    if word == b"raise" and not pathlib.Path("repaired").exists():
        look_up()
    elif word == b"survive":
        try:
            int("many")
        except ValueError:
            traceback.print_exc()
    elif word == b"later":
        threading.Timer(0.05, leave, (4, f"fatal: journal {time.time()} is corrupt")).start()
    elif word == b"abort":
        os.kill(os.getpid(), signal.SIGBUS)
    elif word == b"chat":
        print("chatter " * 1_000_000)
    elif word == b"grow":
        kept = b"x" * (200 << 20)
        threading.Event().wait(len(kept))
    while word == b"spin":
        pass


def serve(listener):
    while True:
        with listener.accept()[0] as client:
            try:
                for word in client.recv(4096).split():
                    answer(word)
                client.sendall(b"ok\n")
            except ConnectionError:
                traceback.print_exc()


if __name__ == "__main__":
    door = socket.create_server(("127.0.0.1", int(sys.argv[1])))
    while "--fork" in sys.argv and os.fork():
        print(f"worker process 7 exited on signal {os.WTERMSIG(os.wait()[1])}", flush=True)
    serve(door)
