"""A real Redis with one key, in the role of a server that the developer runs."""

import contextlib
import socket
import subprocess

import redis

from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require


@contextlib.contextmanager
def local_redis(folder):
    """Yield the port and a client of a server that has the key `precious`."""
    require("redis-server")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert any("ready to accept" in line.lower() for line in server.stdout)
            with redis.Redis("127.0.0.1", port) as client:
                client.set("precious", "data")
                yield port, client
        finally:
            server.kill()
