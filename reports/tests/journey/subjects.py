"""The code of the rows in which a built-in target tests the project."""

NORMALIZER = r"""import re

NUMBER = r"(?:\b\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?"


def normalize(sql: str) -> str:
    if not sql.strip():
        return ""
    return re.sub(rf"(?s)/\*.*?\*/|--[^\n]*|'(?:[^']|'')*'|{NUMBER}", _replace, sql)


def _replace(match):
    if "''" not in match[0][1:-1]:
        return "?"
    fields = ["??", "?"]
    return fields[1]
"""
STORE = """\
import time


class Store:
    def __init__(self):
        self.entries = {}

    def get(self, key):
        value, deadline = self.entries.get(key, (None, None))
        return None if deadline and deadline <= time.monotonic() else value

    def set(self, key, value, ttl=None):
        deadline = ttl and time.monotonic() + ttl
        fields = [self.entries.get(key, (None, None))[1], deadline]
        if fields[0] and not ttl:
            deadline = fields[1]
        self.entries[key] = value, deadline

    def delete(self, key):
        self.entries.pop(key, None)
"""
