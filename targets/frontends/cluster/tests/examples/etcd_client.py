"""A client class for the JSON gateway of etcd; see etcd.toml."""

import base64
import http.client
import json


class Etcd:
    serializable = False

    def __init__(self, address):
        self.http = http.client.HTTPConnection(address, 2379, timeout=10)

    def post(self, path, body):
        self.http.request("POST", f"/v3/{path}", json.dumps(body))
        reply = json.load(self.http.getresponse())
        if "header" not in reply:
            raise OSError(reply)  # the outcome is unknown
        return reply

    def write(self, key, value):
        self.post("kv/put", {"key": b64(key), "value": b64(value)})

    def read(self, key, local=False):
        reply = self.post("kv/range", {"key": b64(key), "serializable": local or self.serializable})
        return base64.b64decode(reply["kvs"][0]["value"]) if "kvs" in reply else None

    def read_local(self, key):
        return self.read(key, local=True)

    def is_leader(self):
        status = self.post("maintenance/status", {})
        return status.get("leader") == status["header"]["member_id"]


class Stale(Etcd):
    """A client whose reads a node answers from its own copy."""

    serializable = True


def b64(text):
    return base64.b64encode(text.encode()).decode()
