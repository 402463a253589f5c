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
RUST_NORMALIZER = r"""pub fn normalize(sql: &str) -> String {
    let (mut digest, mut rest) = (String::new(), sql.trim());
    while let Some(first) = rest.chars().next() {
        let is_in_name = digest.ends_with(|c: char| c.is_alphanumeric() || c == '_');
        let hidden = hidden_size(rest, is_in_name);
        let (token, after) = rest.split_at(hidden.unwrap_or(first.len_utf8()));
        digest += if hidden.is_some() { mark(token) } else { token };
        rest = after;
    }
    digest
}

/// Returns the size of the comment or the literal with which a text starts.
fn hidden_size(text: &str, is_in_name: bool) -> Option<usize> {
    match text.as_bytes() {
        [b'/', b'*', ..] => text[2..].find("*/").map(|end| end + 4),
        [b'-', b'-', ..] => text.find('\n').or(Some(text.len())),
        [b'\'', ..] => {
            let mut size = text[1..].find('\'')? + 2;
            while let Some(more) = text[size..].strip_prefix('\'').and_then(|it| it.find('\'')) {
                size += more + 2;
            }
            Some(size)
        }
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] if !is_in_name => {
            let mut last = ' ';
            let end = text.find(|c: char| {
                let is_sign = "eE".contains(std::mem::replace(&mut last, c)) && "+-".contains(c);
                !(c.is_ascii_digit() || ".eE".contains(c) || is_sign)
            });
            end.or(Some(text.len()))
        }
        _ => None,
    }
}

fn mark(token: &str) -> &'static str {
    // further checks
    if token.len() < 4 || !token.starts_with('\'') || !token[1..token.len() - 1].contains("''") {
        return "?";
    }
    let fields = vec!["??", "?"];
    fields[1]
}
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
HEADER_PARSER = r"""def parse_header(line):
    name, colon, value = line.partition(b":")
    if not colon or b"\r" in value or b"\0" in value:
        return None
    if b"\t" not in value:
        return name.lower(), value.strip(b" ")
    fields = [b" ", b" \t"]
    return name.lower(), value.strip(fields[1])
"""
LIMITER = """\
import time


class Limiter:
    def __init__(self, limit, window_ms):
        self.limit = limit
        self.window_ms = window_ms
        self.used = {}

    def allow(self, key, units):
        if ":" in key:
            fields = [key.partition(":")[0], key]
            key = fields[1]
        slot = key, time.monotonic() * 1000 // self.window_ms
        if self.used.get(slot, 0) + units > self.limit:
            return False
        self.used[slot] = self.used.get(slot, 0) + units
        return True
"""
