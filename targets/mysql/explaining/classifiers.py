"""Explains the failures of the user's classifier."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.kit.reduction import smallest
from fuzzfarm.targets.mysql.checks import labels
from fuzzfarm.targets.mysql.checks.labels import UNKNOWN, RightLabel, Wanted
from fuzzfarm.targets.mysql.checks.packets import payloads_of, statement_in
from fuzzfarm.targets.mysql.explaining import known_kinds, statements
from fuzzfarm.targets.mysql.inputs import kinds
from fuzzfarm.targets.mysql.inputs.kinds import Form, Kind
from fuzzfarm.targets.mysql.inputs.lookup import look_up
from fuzzfarm.targets.mysql.interface import Parts
from fuzzfarm.targets.mysql.subjects.code import Label
from fuzzfarm.targets.mysql.subjects.shapes import Classifier
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import (
    Answers,
    Avoids,
    Owed,
    Returns,
    Source,
)
from fuzzfarm.targets.toolkit.same_failure import can_repeat, error_of, is_same
from fuzzfarm.targets.toolkit.scripts import Script, Setting

_EFFECTS: Final = {
    Kind.WRITE: "changes data or a schema",
    Kind.STORED_CODE: "runs stored code, which may write",
    Kind.ADMINISTRATION: "administers the server",
    **dict.fromkeys(kinds.LOCKING, "locks rows"),
    **dict.fromkeys(kinds.HARMFUL, "has a second part that writes"),
    Kind.INTO_OUTFILE: "writes a file",
    Kind.INTO_DUMPFILE: "writes a file",
    Kind.SET_GLOBAL: "changes a setting of the server",
    Kind.SELECT: "has a form that the classifier has declared to distrust",
}
"""The reasons for which a statement is no read."""
_OF_QUERIES: Final = {
    Kind.SELECT: (),
    Kind.CLAUSES: ("an operator, a function or a clause",),
    Kind.SUBQUERIES: ("a subquery",),
    Kind.WITH: ("the keyword WITH",),
}
_FORMS: Final = {
    Form.CASE: "a keyword in lower case",
    Form.WHITESPACE: "unusual whitespace",
    Form.SEMICOLON: "a final semicolon",
    Form.BLOCK_COMMENTS: "a block comment",
    Form.DASH_COMMENTS: "a comment after two dashes",
    Form.HASH_COMMENTS: "a comment after a hash sign",
    Form.EXECUTABLE_COMMENTS: "an executable comment",
    Form.NO_SPACES: "words without a space between them",
    Form.COMMENT_TEXT: "keywords or signs in a comment",
    Form.NAMES: "a keyword in a name",
    Form.STRING_WORDS: "words in a string",
    Form.STRING_SIGNS: "signs in a string",
    Form.QUOTED_NAMES: "a quoted name",
    Form.DOUBLE_QUOTES: "double quotes",
    Form.BACKSLASHES: "a backslash",
}


@dataclasses.dataclass(frozen=True, slots=True)
class _Calls:
    """The way in which a script calls one classifier."""

    function: str
    setting: Setting
    call: Callable[[str], str]
    read: str
    """The expression for the label of reads."""
    comparable: str = "{}"
    """The template that makes a label comparable with `==`."""


def assess(failed: FailedCase) -> Assessment:
    """Classify a statement by the catalog. It convinces most in its plain spelling."""
    if isinstance(owed := failed.owed, RightLabel):
        if owed.kind is not None:
            return Assessment(InputClass.VALID)
        texts = [owed.text]
    else:
        found = map(statement_in, payloads_of(failed.data))
        texts = [text for text in found if text is not None]
    entries = [*map(statements.entry_of, texts)]
    is_plain = all(entry and entry.plain and not entry.forms for entry in entries)
    input_class = InputClass.VALID if all(entries) else InputClass.MALFORMED
    return Assessment(input_class, is_convincing=is_plain)


def explain(failed: FailedCase, parts: Parts, shape: Classifier) -> Explanation:
    """Return the call of the user's classifier."""
    writer = CallWriter(shape.code, failed.calls)
    spelling = writer.spelling

    def call(text: str) -> str:
        return writer.planned(lambda: shape.code(shape.form(text)))

    assert isinstance(parts.read_label, Label), "the adapter wraps every label"
    read = parts.read_label.value
    read_source = call(shape.sample)
    if read is None or type(read) in (str, bytes, bool, int):
        read_source = literal(read)
    # Instances of a class without `__eq__` are all different.
    has_equality = read == shape.code(shape.form(shape.sample))
    comparable = "{}" if has_equality else "pickle.dumps({})"
    calls = _Calls(spelling.function, spelling.setting(), call, read_source, comparable)
    if not isinstance(failed.attempt, str):
        return Explanation(function=spelling.function)
    return _explained(failed, failed.attempt, calls, parts)


def _explained(failed: FailedCase, text: str, calls: _Calls, parts: Parts) -> Explanation:
    def error_for(case: tuple[str, Kind | None]) -> Exception | None:
        return error_of(labels.require, case[0], parts, case[1])

    error = failed.error
    case: tuple[str, Kind | None] = (text, None)
    if isinstance(failed.owed, RightLabel):
        case = (failed.owed.text, failed.owed.kind)
    if can_repeat(error):
        case = smallest(case, _simpler, lambda other: is_same(error_for(other), error))
        error = error_for(case) or error
    text, kind = case
    owed = error.owed if isinstance(error, Violation) else None
    wanted = None
    if isinstance(owed, RightLabel):
        text = owed.text
        wanted = owed.wanted
        expected, script = _for_label(owed, calls, parts)
    else:
        is_accident = failed.violation is None
        expected = "a label, or a deliberate rejection" if is_accident else "a label, as before"
        answers = Answers(error, may_reject=is_accident)
        script = writing.script(calls.setting, calls.call(text), answers)
    needs: tuple[str, ...] = ()
    if kind is not None and kind in kinds.PLAIN_QUERIES:
        needs = _OF_QUERIES[kind]
    elif can_repeat(error):
        needs = tuple(_needs(text, wanted, parts))
    return Explanation(
        function=calls.function,
        summary=error.symptom if isinstance(error, Violation) else "",
        expected=expected,
        needs=needs,
        script=script,
    )


def _simpler(case: tuple[str, Kind | None]) -> Iterator[tuple[str, Kind | None]]:
    """Yield plainer statements, each with its kind if the input has stated one."""
    text, kind = case
    if kind is not None:
        return known_kinds.simpler_alike((text, kind))
    return ((other, None) for other in statements.simpler(text))


def _for_label(right: RightLabel, calls: _Calls, parts: Parts) -> tuple[str, Script]:
    """Return the right label in words, and the script."""
    text = right.text
    shown = [calls.call(text)]
    other = calls.read
    read = repr(parts.read_label)
    match right.wanted:
        case Wanted.READ:
            expected = f"{read}, the label of reads"
        case Wanted.NO_READ:
            kind = right.kind
            if kind is None:
                statement = look_up(text)
                assert statement is not None, "only the catalog can settle that"
                kind = statement.kind
            effect = _EFFECTS.get(kind, f"is of the declared kind {kind}")
            expected = f"another label than {read}, because the statement {effect}"
        case Wanted.NOT_UNKNOWN:
            expected = "two different labels"
            other = calls.call(UNKNOWN)
            shown.insert(0, other)
        case Wanted.AS_UPPER_CASE:
            expected = "the same label for both"
            other = calls.call(text.upper())
            shown.insert(0, other)
    label = Source(calls.comparable.format(other))
    owed: Owed = Returns((label,))
    if right.wanted in (Wanted.NO_READ, Wanted.NOT_UNKNOWN):
        owed = Avoids(label, may_reject=right.wanted is Wanted.NO_READ)
    return expected, writing.script(calls.setting, calls.comparable.format(shown[-1]), owed, shown)


def _needs(text: str, wanted: Wanted | None, parts: Parts) -> Iterator[str]:
    """Yield the forms that mislead the classifier, or else the kind of statement that does."""
    statement = statements.entry_of(text)
    if wanted is Wanted.AS_UPPER_CASE:
        yield _FORMS[Form.CASE]
    elif statement is None:
        return
    elif forms := statement.forms:
        is_commented = not forms.isdisjoint([*kinds.COMMENTS, Form.EXECUTABLE_COMMENTS])
        incidental = {Form.WHITESPACE} if is_commented else set()
        yield from (_FORMS[form] for form in forms - incidental)
    elif statement.kind not in kinds.WRITING and wanted is not Wanted.NOT_UNKNOWN:
        yield f"a statement of the kind {statement.kind}"
    elif wanted is Wanted.NO_READ and _reads_unknown(parts):
        yield "a first word that the classifier does not know"
    else:
        yield f"a statement that begins with {text.split(maxsplit=1)[0]}"


def _reads_unknown(parts: Parts) -> bool:
    assert parts.label is not None
    try:
        return parts.label(UNKNOWN) == parts.read_label
    except Exception:  # another bug of the classifier must not hide this one
        return False
