"""Fills in the templates of the glue for one language and one interface."""

from __future__ import annotations

import functools
import pathlib
import textwrap
from collections.abc import Mapping
from typing import Final, NamedTuple

import jinja2

from fuzzfarm.targets.toolkit.program import languages, wire
from fuzzfarm.targets.toolkit.program.operations import (
    CLOSE,
    CONSTRUCTORS,
    Interface,
    Kind,
    Operation,
)
from fuzzfarm.targets.toolkit.program.stand_ins import PARSERS_TIME_MS

_COLUMNS: Final = 100


class _Syntax(NamedTuple):
    """The patterns with which a language declares and decodes each kind of argument."""

    parameters: Mapping[Kind, str]
    arguments: Mapping[Kind, str]


def _by_kind(text: str, data: str, number: str, texts: str) -> dict[Kind, str]:
    numbers = dict.fromkeys((Kind.NUMBER, Kind.TIME), number)
    return {Kind.TEXT: text, Kind.BYTES: data, Kind.TEXTS: texts, **numbers}


_SYNTAX: Final = {
    "rust": _Syntax(
        _by_kind("{}: &str", "{}: &[u8]", "{}: i64", "{}: &[&str]"),
        _by_kind("&text_in(words[{}])", "&bytes_in(words[{}])", "number_in(words[{}])", "&texts"),
    ),
    "go": _Syntax(
        _by_kind("{} string", "{} []byte", "{} int64", "{} []string"),
        _by_kind(
            "fuzzfarmText(words[{}])",
            "fuzzfarmBytes(words[{}])",
            "fuzzfarmNumber(words[{}])",
            "fuzzfarmTexts(words[{}:])",
        ),
    ),
    "c": _Syntax(
        _by_kind("fuzz_data {}", "fuzz_data {}", "int64_t {}", "fuzz_data *{}, size_t count"),
        _by_kind(
            "arguments[{}]", "arguments[{}]", "atoll(words[{}])", "arguments + {0}, count - {0}"
        ),
    ),
    "javascript": _Syntax(
        _by_kind("{}", "{}", "{}", "{}"),
        _by_kind(
            "textIn(words[{}])",
            "bytesIn(words[{}])",
            "Number(words[{}])",
            "words.slice({}).map(textIn)",
        ),
    ),
}


def rendered(template: str, language: str, interface: Interface, **values: object) -> str:
    """Return the text of a template. `values` has the variables that only some templates use."""
    operations = interface.operations
    optional = [each for each in operations if each.is_optional or each.method == CLOSE]
    common = {
        "interface": interface,
        "class": interface.name.title(),
        "constructors": CONSTRUCTORS,
        "required": [operation for operation in operations if operation not in optional],
        "optional": optional,
        "has_clock": interface.has_clock,
        "first_time_ms": PARSERS_TIME_MS,
        "version": wire.VERSION,
    }
    return _environment(language).get_template(f"{template}.txt").render(common | values)


@functools.cache
def _environment(language: str) -> jinja2.Environment:
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(pathlib.Path(__file__).with_name("templates")),
        trim_blocks=True,
        keep_trailing_newline=True,
        undefined=jinja2.StrictUndefined,
    )
    environment.filters |= {
        "parameters": functools.partial(_parameters, language),
        "arguments": functools.partial(_arguments, language),
        "spelled": languages.named(language).name_of,
        "comment": _comment,
        "item": _item,
        "prototype": _prototype_in_c,
    }
    return environment


def _parameters(language: str, operation: Operation, *first: str) -> str:
    patterns = _SYNTAX[language].parameters
    spelled = languages.named(language).name_of
    declared = (patterns[kind].format(spelled(name)) for name, kind in operation.parameters.items())
    return ", ".join((*first, *declared))


def _arguments(language: str, operation: Operation, *first: str) -> str:
    # The words before the arguments are the operation, the time and any object's number.
    kinds = enumerate(operation.parameters.values(), 3 if operation.owner else 2)
    patterns = _SYNTAX[language].arguments
    return ", ".join((*first, *(patterns[kind].format(at) for at, kind in kinds)))


def _prototype_in_c(operation: Operation) -> str:
    function = f"fuzz_{operation.name.replace('.', '_')}"
    pointer = f"struct fuzz_{operation.owner} *"
    if operation.method in CONSTRUCTORS:
        return f"{pointer}{function}({_parameters('c', operation) or 'void'})"
    receiver = [pointer + operation.owner] if operation.owner else []
    return f"fuzz_value {function}({_parameters('c', operation, *receiver)})"


def _comment(text: str, prefix: str) -> str:
    return textwrap.fill(text, _COLUMNS, initial_indent=prefix, subsequent_indent=prefix)


def _item(signature: str, operation: Operation, prefix: str) -> str:
    """Return the comment that lists an optional operation, on one line if that fits."""
    line = f"{prefix}{signature}: {operation.task}"
    if len(line) <= _COLUMNS:
        return line
    return f"{prefix}{signature}\n{_comment(operation.task, prefix + '    ')}"
