"""Estimates how likely a callable is to be the entry point through which a package reads input."""

from __future__ import annotations

import ast
import collections
import dataclasses
import functools
import math
import re
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.suggesting.candidates import Candidate, parameters

_VERBS: Final = (
    (4.0, r"(?!un)\w*parse|loads|load|\w*decode|unpackb?|deseriali[sz]e|unmarshal|fromstring"),
    (3.0, r"from|tokeni[sz]e|lex|decompress|inflate|validate|unquote|unescape|parses?\w+"),
    (2.0, r"read|compile|normali[sz]e|saniti[sz]e|clean|convert|render|split|extract|scan|fix"),
    (1.5, r"\w*encode|format|escape|quote|canonicali[sz]e|expand|detect|evaluate|match|feed|valid"),
)
"""The words in a name that suggest that a function interprets its input, with their points."""
_NO_READER: Final = re.compile(
    r"(?:get|set|add|register|remove|make|create|build|dumps?|write|print|main|test|to|on|has"
    r"|unsafe|unparse|handle|visit|construct|emit)\b"
)
_TEXT_NAME: Final = re.compile(
    r"(?i)(?:^|_)(?:s|st|b|bs|doc|raw|src|source|stream|fp|buf|buffer|wire|line|input|payload|blob"
    r"|packed|markup|content|body|header|document|query|sql|html|xml|css|json|url|uri|email|domain"
    r"|expr|expression|pattern|version|spec|code|txt|fileobj)$|(?:text|string|str|data)$"
    r"|(?<!num_)(?<!max_)(?<!n)bytes$"
)
_TEXT_HINT: Final = re.compile(
    r"(?i)str\b|bytes|bytearray|\b(?:text|binary)?io\b|text\b|buffer|SupportsRead|stream"
)
_COLLECTION: Final = re.compile(r"\b(?!Union|Optional|Annotated|IO|Supports)\w+\[[^][]*\]")
_AGENT: Final = re.compile(r"(?:dump|emitt|writ|serializ|encod|build|load|read|pars|render)er$")
"""Classes whose constructor only prepares the work."""
_PATH_NAME: Final = re.compile(
    r"(?i)(?:^|_)(?:file_?(?:name|path|thing)|fname|dir(?:ectory|name)?|folder)s?(?:$|_or_)"
)


@dataclasses.dataclass(frozen=True, slots=True)
class Clue:
    """One fact about a candidate, with its points. `reason` is empty if it is not worth showing."""

    points: float
    reason: str = ""


class Mentions:
    """The number of calls to each name in some texts."""

    def __init__(self, texts: Iterable[str]) -> None:
        self._calls = collections.Counter(
            found for text in texts for found in re.findall(r"\b(?:(\w+)\.)?(\w+)\(", text)
        )

    def of(self, candidate: Candidate) -> int:
        """Return the number of calls that are evidently meant for a candidate."""
        owner = candidate.qualname.rpartition(".")[0]
        prefixes = [owner] if owner else ["", candidate.module.module_name.rpartition(".")[2]]
        return sum(self._calls[prefix, candidate.last] for prefix in prefixes)


def words_of(name: str) -> list[str]:
    """Return the words of a name in snake case or camel case, in lower case."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|[_.]", " ", name).lower().split()


def main_parameter(candidate: Candidate) -> ast.arg | None:
    """Return the parameter that receives the input."""
    return next(iter(parameters(candidate.body)[0]), None) if candidate.body else None


def hint_of(parameter: ast.arg | None) -> str:
    """Return the type hint of a parameter as text, or ""."""
    return ast.unparse(parameter.annotation) if parameter and parameter.annotation else ""


def takes_file_name(candidate: Candidate) -> bool:
    """Return whether the name or the type of the main parameter is that of a path."""
    main = main_parameter(candidate)
    hint = hint_of(main)
    is_path = "Path" in hint and "bytes" not in hint and "IO" not in hint
    # `parse_wheel_filename(filename)` examines the name itself.
    is_named = main and _PATH_NAME.search(main.arg) and not _PATH_NAME.search(candidate.last)
    return is_path or bool(is_named)


def reads_file(candidate: Candidate) -> bool:
    """Return whether the names of a function and its main parameter say that it reads a file."""
    main = main_parameter(candidate)
    is_file = takes_file_name(candidate) or bool(main and re.search("path|file", main.arg))
    return is_file and not {"load", "read", "parse", "from"}.isdisjoint(words_of(candidate.last))


def takes_content(candidate: Candidate) -> bool:
    """Return whether the type hint of the main parameter allows bytes or a file object."""
    main = main_parameter(candidate)
    is_hinted = re.search(r"bytes|IO\b", hint_of(main)) is not None
    return is_hinted and main is not None and "path" not in main.arg


@functools.lru_cache(maxsize=8192)  # many classes have methods of the same name
def _verb(name: str) -> float:
    words = words_of(name)
    return next((it for it, verbs in _VERBS if any(re.fullmatch(verbs, w) for w in words)), 0.0)


def of_name(candidate: Candidate) -> list[Clue]:
    """Return the clues in the name of a callable and in the way that it is exported."""
    words, module = words_of(candidate.last), candidate.module
    parts = module.module_name.split(".")
    plain = "".join(words)
    verb = _verb(candidate.last)
    clues = []
    if _NO_READER.match(" ".join(words)) or (candidate.is_class and _AGENT.search(plain)):
        clues.append(Clue(-3.0))
    elif plain in (parts[0].lower().replace("_", ""), parts[0].lower().removeprefix("py")):
        clues.append(Clue(3.5, "named after the package"))
    elif verb and not candidate.is_class:
        shown = "named like a parser" if verb >= 3 else "named like a converter"
        clues.append(Clue(verb - 0.3 * len(set(words[1:]) - {"load", "string", "bytes"}), shown))
    elif candidate.is_class and plain == parts[-1].removesuffix("s"):
        clues.append(Clue(2.0, "the main class of its module"))
    owner = candidate.qualname.rpartition(".")[0].lower()
    if len(owner) > 3 and owner in parts[0].lower() and not candidate.needs_instance:
        clues.append(Clue(1.0, "of the package's main class"))
    if len(parts) == 1:
        clues.append(Clue(2.0, "exported at the top level"))
    elif module.is_package:
        clues.append(Clue(0.5))
    if module.exported:
        clues.append(Clue(0.5 if candidate.qualname.partition(".")[0] in module.exported else -1.5))
    is_helper = any(re.search(r"util|compat|helper|internal|cli$|tools", it) for it in parts[1:])
    clues.append(Clue(-0.5 * max(0, len(parts) - 2) - is_helper))
    clues.append(Clue(-1.5 if candidate.needs_instance else -0.3 * ("." in candidate.qualname)))
    return clues


def of_signature(candidate: Candidate) -> list[Clue] | None:
    """Return the clues in the parameters, or None if the callable takes no input."""
    body, main = candidate.body, main_parameter(candidate)
    if body is None:
        name = candidate.last
        return [Clue(0.5, "compiled")] if name.islower() and _verb(name) else None
    if main is None:
        return None
    hint, required = hint_of(main), parameters(body)[1]
    if _TEXT_HINT.search(_COLLECTION.sub("", hint)):
        shown = hint if len(hint) <= 24 else "text or bytes"
        clues = [Clue(2.2 if "bytes" in hint else 2.0, f"takes {shown}")]
    elif hint and not re.search(r"\b(?:Any|object)\b", hint):
        clues = [Clue(0.5 if _TEXT_NAME.search(main.arg) else -4.0)]
    elif _TEXT_NAME.search(main.arg):
        clues = [Clue(1.7, f"takes `{main.arg}`")]
    else:
        clues = []
    clues += (Clue(-1.5 if it.annotation else -2.5) for it in required if it is not main)
    if not required:
        clues.append(Clue(-1.0))
    is_marked = any("deprecat" in it.lower() for it in body.scope.decorators)
    if is_marked or re.search(r"(?im)^\s*(?:\.\. )?deprecated\b", candidate.docstring):
        clues.append(Clue(-5.0, "deprecated"))
    return clues


def of_use(candidate: Candidate, documents: Mentions, tests: Mentions) -> list[Clue]:
    """Return the clues in the package's documentation and tests."""
    shown, tested = documents.of(candidate), tests.of(candidate)
    clues = [Clue(min(2.5, 1.0 + 0.5 * math.log2(shown)), "in the documentation")] if shown else []
    if tested:
        reason = f"{tested} call{'s' * (tested > 1)} in the tests"
        clues.append(Clue(min(2.0, 0.3 * math.log2(1 + tested)), reason))
    return clues


def of_reach(statements: int) -> Clue:
    """Return the clue in the amount of code that a callable may execute."""
    reason = f"reaches about {float(f'{statements:.2g}'):,.0f} statements"
    return Clue(min(3.5, 0.45 * math.log2(1 + statements / 4)), reason if statements >= 20 else "")
