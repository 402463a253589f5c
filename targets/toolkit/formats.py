"""The grammars of the built-in targets that `--format` offers, with their seeds and words."""

from __future__ import annotations

import dataclasses
import functools
import importlib
import pathlib
import random
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.spelling import did_you_mean
from fuzzfarm.targets.toolkit import dictionaries
from fuzzfarm.targets.toolkit.references import load

if TYPE_CHECKING:
    from fuzzfarm.targets.toolkit.grammar import Grammar


@dataclasses.dataclass(frozen=True, slots=True)
class Format:
    """A grammar below `fuzzfarm.targets`, and its seeds and dictionary below `fuzzfarm.corpus`."""

    grammar: str
    seeds: str = ""
    dictionary: str = ""
    unwrap: Callable[[bytes], bytes] | None = None
    """A function that removes what the grammar's own target adds to the format, such as options."""
    mutates: bool = True
    """Whether the grammar can mutate an unwrapped input. Otherwise it only generates new ones."""

    def plain(self, data: bytes) -> bytes:
        """Return an input of the grammar's own target as a function would take it."""
        return data if self.unwrap is None else self.unwrap(data)

    def loaded(self) -> Grammar:
        """Import the grammar and return it."""
        return _grammar(self.grammar)

    def mutate(self, data: bytes, max_size: int, rng: random.Random) -> bytes:
        """Return a mutation of a plain input, or a new input if `data` is empty."""
        from fuzzfarm.targets.toolkit import drawing  # most commands only need the names

        if self.mutates and data:
            made = self.loaded().mutate(data, max_size, rng)
        else:
            made = self.loaded().build(drawing.from_random(rng))
        return self.plain(made)[:max_size]

    def seed_inputs(self) -> Iterator[bytes]:
        """Yield the seeds."""
        files = sorted((_corpus() / self.seeds).iterdir()) if self.seeds else ()
        yield from (self.plain(file.read_bytes()) for file in files if file.is_file())

    def dictionary_path(self) -> str | None:
        """Return the absolute path of the dictionary, or None if there is none."""
        return str(_corpus() / self.dictionary) if self.dictionary else None


@functools.cache
def _grammar(reference: str) -> Grammar:
    grammar: Grammar = load(f"fuzzfarm.targets.{reference}")
    return grammar


def _corpus() -> pathlib.Path:
    return pathlib.Path(importlib.import_module("fuzzfarm.corpus").__path__[0])


def _sql_text(data: bytes) -> bytes:
    text: bytes = load("fuzzfarm.targets.sql.interface:divide")(data)[0]
    return text


def _mysql_packets(data: bytes) -> bytes:
    packets: bytes = load("fuzzfarm.targets.mysql.inputs.commands:wire")(data)
    return packets


def _field_value(data: bytes) -> bytes:
    return data.partition(b": ")[2]


def _mime_message(data: bytes) -> bytes:
    return b"Content-Type: " + data.replace(b"\r\n", b"\r\n\r\n", 1)


def _request_target(data: bytes) -> bytes:
    line = data.partition(b"\n")[0]
    method, space, target = line.partition(b" ")
    return target if space and method.isalpha() else line


def _of_formats(name: str, grammar: str = "GRAMMAR", corpus: str = "") -> Format:
    seeds = f"formats/{corpus or name}"
    return Format(f"toolkit.grammars.{name}:{grammar}", seeds, f"{seeds}.txt")


def _wrapped(inner: Format, unwrap: Callable[[bytes], bytes]) -> Format:
    return dataclasses.replace(inner, unwrap=unwrap, mutates=False)


FORMATS: Final = {
    "asn1": _of_formats("asn1"),
    "cbor": _of_formats("cbor"),
    "cookie": _wrapped(_of_formats("cookies", "COOKIES", "fields"), _field_value),
    "cron": Format("scheduler.inputs.grammar:GRAMMAR"),
    "dns": Format("gossip.inputs.grammar:GRAMMAR", "gossip/packets"),
    "header": _of_formats("cookies", corpus="fields"),
    "header-value": _wrapped(_of_formats("cookies", corpus="fields"), _field_value),
    "http": _of_formats("http1"),
    "http-request": _of_formats("http1", "REQUESTS"),
    "json": _of_formats("json"),
    "jsonpath": Format("sql.inputs.jsonpaths:GRAMMAR", "sql/jsonpaths"),
    "msgpack": _of_formats("msgpack"),
    "multipart": _wrapped(_of_formats("multipart"), _mime_message),
    "mysql": Format("mysql.inputs.statements:GRAMMAR", "mysql/statements", "mysql/statements.txt"),
    "mysql-packets": _wrapped(
        Format("mysql.inputs.commands:GRAMMAR", "mysql/streams", "mysql/statements.txt"),
        _mysql_packets,
    ),
    "resp": Format("resp.inputs.stream_grammar:GRAMMAR", "resp/seeds", "resp/dictionary.txt"),
    "sql": Format("sql.inputs.grammar:GRAMMAR", "sql/seeds", "sql/dictionary.txt", _sql_text),
    "toml": _of_formats("toml"),
    "url-path": _wrapped(
        Format("path.inputs.grammar:GRAMMAR", "path/seeds", "path/dictionary.txt"), _request_target
    ),
    "wasm": Format("wasm.inputs.grammar:LOADED", "wasm/seeds", "wasm/dictionary.txt"),
}
_ALIASES: Final = {
    "messagepack": "msgpack",
    "http1": "http",
    "cookies": "cookie",
    "der": "asn1",
    "asn.1": "asn1",
    "path": "url-path",
}


def named(text: str, source: str = "--format") -> str:
    """Return the name of a format in `FORMATS`. Raise FarmError if the text names none.

    The message starts with `source`, which is the option or the setting with the text.
    """
    name = _ALIASES.get(text.casefold(), text.casefold())
    if name not in FORMATS:
        hint = did_you_mean(name, FORMATS, 0.8)
        raise FarmError(
            f"{source} {text}: there is no such grammar: "
            + (f"{hint} The formats are " if hint else "choose from ")
            + ", ".join(FORMATS)
        )
    return name


def words_of(name: str) -> list[bytes]:
    """Return the words in the dictionary of a format. An empty name has none."""
    path = FORMATS[name].dictionary_path() if name else None
    return dictionaries.read(pathlib.Path(path)) if path else []
