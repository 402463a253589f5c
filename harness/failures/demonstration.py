"""A failure of a built-in target in the user's terms, as plain data. Every report lays it out."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.rules import Severity
from fuzzfarm.targets.toolkit.scripts import Step
from fuzzfarm.targets.toolkit.source_lines import Part, SourceLine

UNASSESSED: Final = 2 * len(Severity) * len(InputClass)
"""The weakness of a failure without a demonstration, which is above that of any other."""
TEST_REVISION: Final = 2
"""The revision of the rules for writing tests. Those of revision 1 accept accidental exceptions."""
COMMANDS: Final = "commands"
"""The `language` of a conversation with a server."""


class RegressionTest(NamedTuple):
    """The parts of a regression test that needs only pytest and the code under test."""

    imports: tuple[str, ...]
    definitions: tuple[str, ...]
    fixtures: tuple[str, ...]
    body: str
    revision: int = TEST_REVISION


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Demonstration:
    """The broken rule, the calls that break it, and a test. See `Assessment` and `Explanation`."""

    input_class: InputClass
    is_convincing: bool = True
    rule: str = ""
    """The name of the broken rule. An exception has none."""
    severity: Severity | None = None
    reason: str = ""
    """The sentence of that rule, with its source."""

    function: str = ""
    """The dotted name of the code under test. It is empty if the failure was only assessed."""
    summary: str = ""
    expected: str = ""
    needs: tuple[str, ...] = ()
    session: tuple[Step, ...] = ()
    """The statements to paste, beginning with the imports, each with its outcome."""
    language: str = ""
    """The language of a program's session, or `COMMANDS`. It is empty for Python."""
    is_rejection: bool = False
    """Whether the last statement raises an exception, so that a caller notices the failure."""
    message: str | None = None
    stack: str = ""
    """The error of the session, which may have a smaller input than the stored one.

    The stack of a recorded session is unknown. See `Failure.demonstrated`.
    """
    line: SourceLine | None = None
    """The line that has raised or returned the last outcome."""
    suspect: SourceLine | None = None
    """The line that passing inputs execute least."""
    changed: SourceLine | None = None
    """The most suspicious line of the gate's change that the calls execute."""
    adapter: str = ""
    """The module of an adapter that is as likely the cause as the application behind it."""
    test: RegressionTest | None = None
    own_error: tuple[str, ...] = ()
    """The name and the details of a bug in fuzzfarm that has cut the demonstration short."""

    @property
    def weakness(self) -> int:
        """A number that is lower for the better of two examples of one crash."""
        severity = [*Severity].index(self.severity or Severity.WRONG_ANSWER)
        standing = severity * len(InputClass) + [*InputClass].index(self.input_class)
        # Being convincing only decides between examples of one severity and one class of input.
        return 2 * standing if self.is_convincing else 2 * standing + 1

    @property
    def is_ideal(self) -> bool:
        """Whether no other input can be a better example, apart from its size."""
        is_valid = self.input_class is InputClass.VALID
        return is_valid and self.is_convincing and self.severity is not Severity.LENIENCY

    @property
    def given(self) -> str:
        """The needs that the summary does not name, as a phrase that follows a comma, or ""."""
        unnamed = [need for need in self.needs if need not in self.summary]
        if not unnamed:
            return ""
        *others, last = unnamed
        if not others:
            return f", given {last}"
        return f", given {', '.join(others)} and {last}"

    def texts(self) -> Iterator[str]:
        """Yield each text that could contain a secret."""
        yield from (self.function, self.summary, self.expected, self.message or "", self.stack)
        yield from (text for step in self.session for text in step)
        for line in filter(None, (self.line, self.suspect, self.changed)):
            yield from (line.file, line.code)
        if self.test is not None:
            yield from (*self.test.imports, *self.test.definitions, self.test.body)

    def with_texts(self, change: Callable[[str], str]) -> Demonstration:
        """Return a copy with each text changed. A test that would change is left out."""

        def of_line(line: SourceLine | None) -> SourceLine | None:
            return line and line._replace(file=change(line.file), code=change(line.code))

        test = self.test
        if test is not None:
            source = "\n".join((*test.imports, *test.definitions, test.body))
            test = test if change(source) == source else None
        return dataclasses.replace(
            self,
            function=change(self.function),
            summary=change(self.summary),
            expected=change(self.expected),
            message=self.message and change(self.message),
            stack=change(self.stack),
            session=tuple(Step(change(code), change(outcome)) for code, outcome in self.session),
            line=of_line(self.line),
            suspect=of_line(self.suspect),
            changed=of_line(self.changed),
            test=test,
        )

    def to_record(self) -> dict[str, Any]:
        """Return the demonstration as JSON data."""
        return {
            **{field.name: getattr(self, field.name) for field in dataclasses.fields(self)},
            "session": [step._asdict() for step in self.session],
            "line": self.line and self.line._asdict(),
            "suspect": self.suspect and self.suspect._asdict(),
            "changed": self.changed and self.changed._asdict(),
            "test": self.test and self.test._asdict(),
        }

    @classmethod
    def from_record(cls, record: Mapping[str, Any] | None) -> Demonstration | None:
        """Convert the result of `to_record` back. Raise KeyError, TypeError or ValueError."""
        if record is None:
            return None
        return cls(
            input_class=InputClass(record["input_class"]),
            is_convincing=bool(record["is_convincing"]),
            rule=str(record["rule"]),
            severity=Severity(record["severity"]) if record["severity"] else None,
            reason=str(record["reason"]),
            function=str(record["function"]),
            summary=str(record["summary"]),
            expected=str(record["expected"]),
            needs=tuple(map(str, record["needs"])),
            session=tuple(map(_step, record["session"])),
            language=str(record.get("language", "")),
            is_rejection=bool(record["is_rejection"]),
            message=None if record.get("message") is None else str(record["message"]),
            stack=str(record.get("stack", "")),
            line=_line(record["line"]) if record["line"] else None,
            suspect=_line(record["suspect"]) if record["suspect"] else None,
            changed=_line(record["changed"]) if record["changed"] else None,
            adapter=str(record.get("adapter", "")),
            test=_test(record["test"]) if record["test"] else None,
            own_error=tuple(map(str, record.get("own_error", ()))),
        )


def _step(record: Mapping[str, Any]) -> Step:
    return Step(str(record["code"]), str(record["outcome"]))


def _line(record: Mapping[str, Any]) -> SourceLine:
    module, function, file = (str(record[key]) for key in ("module", "function", "file"))
    code = str(record["code"])
    part = Part(record["part"])
    return SourceLine(module, function, file, int(record["line"]), code, part)


def _test(record: Mapping[str, Any]) -> RegressionTest:
    return RegressionTest(
        imports=tuple(map(str, record["imports"])),
        definitions=tuple(map(str, record["definitions"])),
        fixtures=tuple(map(str, record["fixtures"])),
        body=str(record["body"]),
        revision=int(record.get("revision", 1)),
    )
