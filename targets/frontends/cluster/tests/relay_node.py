"""A tiny node that relays datagrams on request. It runs as `relay_node.py ADDRESS FOLDER ...`."""

import json
import os
import pathlib
import socket
import sys

PORT = 7000


def serve(address, folder, arguments):
    inbox = []
    with (folder / "starts").open("a") as starts:
        print(*arguments, file=starts)
    print("started", *arguments)
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((address, PORT))
        while True:
            data, sender = server.recvfrom(4096)
            verb, *words = data.decode().split()
            if verb == "note":
                inbox.append(words[0])
                continue
            if verb == "send":
                server.sendto(f"note {words[1]}".encode(), (words[0], PORT))
            server.sendto(json.dumps({"inbox": inbox, "pid": os.getpid()}).encode(), sender)
            if verb == "fail":
                raise ZeroDivisionError("the node's own report")


if __name__ == "__main__":
    serve(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3:])
