"""The servers and web applications of the journey's rows."""

import contextlib
import socket
import subprocess
import sys
import time
import types

from fuzzfarm.harness.tests.farm import pause

LINE_SERVER = """\
import socket
import sys


def answer(line):
    fields = line.split(b":")
    if len(fields) != 2:
        return b"error"
    return fields[1]


with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as listener:
    while True:
        with listener.accept()[0] as client:
            try:
                while line := client.recv(4096):
                    client.sendall(answer(line.strip()) + b"\\n")
            except ConnectionError:
                pass
"""
WEB_SERVER = """\
import http.server
import json
import sys
import urllib.parse


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        query = urllib.parse.parse_qs(urllib.parse.urlsplit(self.path).query)
        fields = [*query.get("key", [""])[:1], "none"]
        body = json.dumps(fields[1] if fields[0] else "").encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
OPERATION = {
    "parameters": [{"name": "key", "in": "query", "schema": {"type": "string"}}],
    "responses": {"200": {"description": "the value"}},
}
DOCUMENT = {
    "openapi": "3.0.3",
    "info": {"title": "pairs", "version": "1"},
    "paths": {"/value": {"get": OPERATION}},
}
WEB_APPLICATION = f"""\
import json
import urllib.parse

DOCUMENT = {DOCUMENT!r}


def app(environ, start_response):
    start_response("200 OK", [("Content-Type", "application/json")])
    if environ["PATH_INFO"] == "/openapi.json":
        return [json.dumps(DOCUMENT).encode()]
    query = urllib.parse.parse_qs(environ["QUERY_STRING"])
    fields = [*query.get("key", [""])[:1], "none"]
    return [json.dumps(fields[1] if fields[0] else "").encode()]
"""
SERVER = f"""\
[tool.fuzzfarm.servers.mine]
command = ["{sys.executable}", "server.py", "{{port}}"]
late_seconds = 0.1
"""
APPLICATION_SERVER = """\
import sys, web, wsgiref.simple_server
wsgiref.simple_server.make_server("127.0.0.1", int(sys.argv[1]), web.app).serve_forever()
"""


@contextlib.contextmanager
def running(arguments, folder, variables):
    """Run a server in Python on a free `port`. After the block, the result also has its `log`."""
    assert arguments, "the row has no server"
    with socket.create_server(("127.0.0.1", 0)) as free:
        server = types.SimpleNamespace(port=free.getsockname()[1])
    command = [sys.executable, "-B", *arguments, str(server.port)]
    with subprocess.Popen(
        command, cwd=folder, env=variables, stderr=subprocess.PIPE, text=True
    ) as process:
        try:
            deadline_s = time.monotonic() + 60
            while not _is_listening(server.port):
                assert process.poll() is None, process.stderr.read()
                assert time.monotonic() < deadline_s
                pause(0.02)
            yield server
        finally:
            process.kill()
        server.log = process.stderr.read()


def _is_listening(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0
