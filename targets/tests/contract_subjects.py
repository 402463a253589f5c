"""Small correct subjects as source text, so that tests can edit them between two runs."""

RESP = """
class Rejected(Exception):
    pass


def frame(data, at, depth):
    line, has_end, _ = data[at:].partition(b"\\r\\n")
    if not has_end:
        return None
    at += len(line) + 2
    if line[:1] == b"+":
        return line[1:], at
    if line[:1] not in (b"*", b"$") or not line[1:].isdigit() or len(line) > 12 or depth > 8:
        raise Rejected("bad header")
    size = int(line[1:])
    if line[:1] == b"$":
        end = at + size
        return (data[at:end], end + 2) if end + 2 <= len(data) else None
    items = []
    while len(items) < size:
        found = frame(data, at, depth + 1)
        if found is None:
            return None
        item, at = found
        items.append(item)
    return items, at


def subject(data):
    return frame(data, 0, 0)
"""
SQL = """
import re

LITERAL = re.compile(
    r'''(--.*|/\\*[^*]*\\*/)|'(?:[^']|'')*'|(?<!\\w)\\.?\\d[\\d.]*(?:[eE][+-]?\\d)?'''
)


def subject(sql):
    return LITERAL.sub(lambda found: found[1] or "?", sql)
"""
PATH = """
import os


def subject(root, url):
    file = os.path.normpath(os.path.join(root, url.lstrip("/")))
    return file if file.startswith(root + "/") else None
"""
READER = """
def subject(stream):
    header = stream.read(4)
    size = int.from_bytes(header[:3], "little")
    payload = stream.read(size)
    if len(header) < 4 or len(payload) < size:
        return None
    return header[3], payload
"""
STATEMENT_ID = """
def subject(payload):
    return int.from_bytes(payload[1:5], "little") if len(payload) >= 5 else None
"""
CLASSIFIER = """
def subject(sql):
    return sql.lstrip().lower().startswith("select")
"""
WASM = """
def subject(data):
    return data.startswith(b"\\0asm\\1\\0\\0\\0")
"""
KV = """
class subject:
    def __init__(self):
        self.values = {}

    def get(self, key):
        return self.values.get(key)

    def set(self, key, value):
        self.values[key] = value

    def delete(self, key):
        return self.values.pop(key, None) is not None

    def incr(self, key, by):
        total = int(self.values.get(key, 0)) + by
        self.values[key] = b"%d" % total
        return total
"""
GOSSIP = """
class subject:
    def __init__(self, name, seeds):
        self.name, self.seeds, self.heard = name, seeds, {}

    def tick(self, now):
        return [(peer, self.name) for peer in self.seeds]

    def receive(self, data, now):
        self.heard[data] = now

    def members(self, now):
        return [name for name, then in self.heard.items() if now - then < 5]
"""
SCHEDULER = """
import cronsim


def subject(expression, after):
    return next(cronsim.CronSim(expression, after))
"""
SOURCES = {
    "resp": ("resp", RESP),
    "sql": ("sql", SQL),
    "path": ("path", PATH),
    "reader": ("mysql", READER),
    "statement-id": ("mysql", STATEMENT_ID),
    "classifier": ("mysql", CLASSIFIER),
    "wasm": ("wasm", WASM),
    "kv": ("kv", KV),
    "gossip": ("gossip", GOSSIP),
    "scheduler": ("scheduler", SCHEDULER),
}


def edited(name, old="", new=""):
    """Return the source of a subject with one text replaced."""
    source = SOURCES[name][1]
    assert old in source
    return source.replace(old, new)
