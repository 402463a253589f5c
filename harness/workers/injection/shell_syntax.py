"""Finds the programs and the operators in a command line for a POSIX shell.

`shlex` cannot do this: it knows no command substitution, and drops the quotes that distinguish an
operator from text.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator, Sequence
from typing import Final

_SHELLS: Final = frozenset(("sh", "bash", "dash", "ash", "zsh", "ksh", "mksh"))
_RUNNERS: Final = frozenset(
    (
        "!", "{", "if", "then", "elif", "else", "while", "until", "do", "time", "exec",
        "env", "nohup", "nice", "sudo", "xargs",
    )
)  # fmt: skip
"""The keywords and programs that run the word after them."""
_ASSIGNMENT: Final = re.compile(r"[A-Za-z_]\w*=")
_COMMAND_OPTION: Final = re.compile(r"-[a-z]*c[a-z]*")
_HERE_DOCUMENT: Final = re.compile(r"""<<-?[ \t]*(['"\\]?)(\w+)['"]?""")
_REDIRECTION: Final = re.compile(r"[<>]+[&|]?")
_MAX_DEPTH: Final = 20


@dataclasses.dataclass(slots=True)
class Script:
    """The parts of a command line that decide what runs."""

    programs: list[str] = dataclasses.field(default_factory=list)
    operators: list[str] = dataclasses.field(default_factory=list)
    """The rest of the command line from each separator, redirection or substitution."""
    is_complete: bool = True
    """Whether the syntax looks valid, with all quotes closed. A shell rejects other lines."""


def of_line(line: str) -> Script:
    """Return what a shell would run for a command line.

    >>> of_line('''A=1 ls 'a;b' "$(date)" >log | sh -c "wc -l"''').programs
    ['date', 'ls', 'sh', 'wc']
    """
    script = Script()
    _Reader(line, script, 0).commands()
    return script


def of_arguments(arguments: Sequence[str]) -> Script:
    """Return what runs for an argument list, which may start a shell."""
    script = Script()
    _add_command(arguments, script, 0)
    return script


def _add_command(words: Sequence[str], script: Script, depth: int) -> None:
    for at, word in enumerate(words):
        if word in _RUNNERS or _ASSIGNMENT.match(word):
            continue
        script.programs.append(word)
        for line in _lines_of(word.rpartition("/")[2], words[at + 1 :]):
            _Reader(line, script, depth + 1).commands()
        return


def _lines_of(program: str, arguments: Sequence[str]) -> Iterator[str]:
    """Yield the command line that a program is given to interpret, if there is one."""
    if program == "eval":
        yield " ".join(arguments)
    elif program in _SHELLS:
        for at, option in enumerate(arguments[:-1]):
            if _COMMAND_OPTION.fullmatch(option):
                yield arguments[at + 1]
                return
            if not option.startswith(("-", "+")) and option != "pipefail":
                return  # a script, which gets the other arguments


class _Reader:
    """A cursor in a command line, which adds what it passes to a script."""

    def __init__(self, line: str, script: Script, depth: int) -> None:
        self._line, self._script, self._depth = line, script, depth
        self._at = 0
        self._documents: list[re.Match[str]] = []
        """The here-documents whose text begins after the next newline."""

    def commands(self, closer: str = "") -> None:
        """Read commands up to and including `closer`, or to the end of the line."""
        line, words, is_file = self._line, list[str](), False
        self._depth += 1
        while self._at < len(line) and line[self._at] != closer and self._depth < _MAX_DEPTH:
            character = line[self._at]
            if character in " \t":
                self._at += 1
            elif character == "#":
                self._at = (line + "\n").index("\n", self._at)
            elif document := _HERE_DOCUMENT.match(line, self._at):
                self._documents.append(document)
                self._operator(len(document[0]))
            elif redirection := _REDIRECTION.match(line, self._at):
                self._operator(len(redirection[0]))
                is_file = True
            elif character in ";&|\n()":
                self._script.is_complete &= self._may_follow(words)
                _add_command(words, self._script, self._depth)
                words, is_file = [], False
                self._separator(character)
            else:
                word = self._word(closer)
                words += [] if is_file else [word]
                is_file = False
        _add_command(words, self._script, self._depth)
        self._depth -= 1
        if closer:
            self._close(closer)

    def _may_follow(self, words: list[str]) -> bool:
        """Return whether the separator at the cursor is valid after the words of a command."""
        rest = self._line[self._at :]
        if rest[0] == "(":
            return rest.startswith("()") or all(word in _RUNNERS for word in words)
        if rest[0] == ")" or rest.startswith(";;"):
            return "case " in self._line
        return bool(self._line[: self._at].strip()) or rest[0] == "\n"

    def _operator(self, length: int) -> None:
        self._script.operators.append(self._line[self._at :])
        self._at += length

    def _close(self, closer: str) -> None:
        self._script.is_complete &= self._line.startswith(closer, self._at)
        self._at += 1

    def _separator(self, character: str) -> None:
        self._operator(1)
        if character == "(":
            self.commands(")")
        while character == "\n" and self._documents:
            _, quote, delimiter = self._documents.pop(0).group(0, 1, 2)
            found = re.compile(rf"^\t*{delimiter}$", re.MULTILINE).search(self._line, self._at)
            end = found.start() if found else len(self._line)
            if not quote:
                _Reader(self._line[self._at : end], self._script, self._depth)._expanded("")
            self._at = found.end() if found else end

    def _word(self, closer: str) -> str:
        line, word = self._line, ""
        while self._at < len(line) and line[self._at] not in f" \t\n;&|()<>{closer}":
            if line[self._at] == "'":
                start, self._at = self._at + 1, (line + "'").index("'", self._at + 1)
                word += line[start : self._at]
                self._close("'")
            elif line[self._at] == '"':
                self._at += 1
                word += self._expanded('"')
                self._close('"')
            else:
                word += self._piece(is_quoted=False)
        return word

    def _expanded(self, closer: str) -> str:
        """Read text in which only substitutions and backslashes are special."""
        text = ""
        while self._at < len(self._line) and self._line[self._at] != closer:
            text += self._piece(is_quoted=True)
        return text

    def _piece(self, *, is_quoted: bool) -> str:
        """Read one character, escape or substitution. The unknown result of the last is `?`."""
        pair = self._line[self._at : self._at + 2]
        if pair == "$(" or pair[0] == "`":
            self._operator(2 if pair == "$(" else 1)
            self.commands(")" if pair == "$(" else "`")
            return "?"
        if pair[0] == "\\" and (not is_quoted or pair[1:] in '$`"\\\n'):
            self._at += 2
            return pair[1:].strip("\n")
        self._at += 1
        return pair[0]
