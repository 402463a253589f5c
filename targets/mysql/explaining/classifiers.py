"""Explains the failures of the user's classifier, and of the statement types of sqlparse."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.targets.kit.reader_scripts import is_repeatable
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.mysql.checks import classify, labels
from fuzzfarm.targets.mysql.checks.labels import UNKNOWN, Mislabelled, Owed
from fuzzfarm.targets.mysql.checks.parts import payloads_of, statement_in
from fuzzfarm.targets.mysql.explaining import known_kinds, statements
from fuzzfarm.targets.mysql.explaining.reducing import error_of, is_alike, reduced, summary_of
from fuzzfarm.targets.mysql.inputs import kinds
from fuzzfarm.targets.mysql.inputs.kinds import Form, Kind
from fuzzfarm.targets.mysql.inputs.lookup import look_up
from fuzzfarm.targets.mysql.interface import Implementation, Parts
from fuzzfarm.targets.mysql.subjects.code import Label
from fuzzfarm.targets.mysql.subjects.shapes import Classifier
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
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


_SQLPARSE: Final = _Calls(
    "sqlparse.sql.Statement.get_type",
    Setting(["import sqlparse"]),
    lambda text: f"sqlparse.parse({literal(text)})[0].get_type()",
    '"SELECT"',
)


def assess(failed: FailedCase) -> Assessment:
    """Classify a statement by the catalog. It convinces most in its plain spelling."""
    texts = [failed.data.decode("utf-8", "replace")]
    if isinstance(failed.facts, Mislabelled):
        if failed.facts.kind is not None:
            return Assessment(InputClass.VALID)
        texts = [failed.facts.text]
    elif failed.subject.takes_commands:
        found = map(statement_in, payloads_of(failed.data))
        texts = [text for text in found if text is not None]
    entries = [*map(statements.entry_of, texts)]
    is_plain = all(entry and entry.plain and not entry.forms for entry in entries)
    input_class = InputClass.VALID if all(entries) else InputClass.MALFORMED
    return Assessment(input_class, is_convincing=is_plain)


def explain_own(failed: FailedCase, parts: Parts, shape: Classifier) -> Explanation:
    """Return the call of the user's classifier."""
    spelling = Spelling.of(shape.code, failed.calls)

    def call(text: str) -> str:
        return spelling.call(literal(shape.form(text)))

    assert isinstance(parts.read_label, Label), "the adapter wraps every label"
    read = parts.read_label.value
    read_source = call(shape.sample)
    if read is None or type(read) in (str, bytes, bool, int):
        read_source = literal(read)
    # Instances of a class without `__eq__` are all different.
    has_equality = read == shape.code(shape.form(shape.sample))
    comparable = "{}" if has_equality else "pickle.dumps({})"
    setting = Setting([*spelling.imports, "import pickle"])
    calls = _Calls(spelling.function, setting, call, read_source, comparable)
    if not isinstance(failed.attempt, str):
        return Explanation(function=spelling.function)
    if isinstance(failed.facts, Mislabelled) and failed.facts.kind is not None:
        return _for_kind(failed, (failed.facts.text, failed.facts.kind), calls, parts)
    return _explained(failed, failed.attempt, calls, lambda text: labels.require(text, parts))


def _for_kind(
    failed: FailedCase, case: tuple[str, Kind], calls: _Calls, parts: Parts
) -> Explanation:
    """Explain a statement whose input has stated its kind."""

    def fails(other: tuple[str, Kind]) -> bool:
        return is_alike(error_of(labels.require, other[0], parts, other[1]), failed.error)

    text, kind = reduced(case, known_kinds.simpler_alike, fails)
    is_write = kind not in kinds.PLAIN_QUERIES
    facts = Mislabelled(text, Owed.NO_READ if is_write else Owed.READ, kind)
    expected, script = _for_label(facts, calls, failed.subject)
    return Explanation(
        function=calls.function,
        summary=summary_of(error_of(labels.require, text, parts, kind) or failed.error),
        expected=expected,
        needs=tuple(_needs(text, facts.owed, failed.subject)) if is_write else _OF_QUERIES[kind],
        script=script,
    )


def explain_sqlparse(failed: FailedCase) -> Explanation:
    """Return the call of sqlparse."""
    text = failed.data.decode("utf-8", "replace")
    return _explained(
        failed, text, _SQLPARSE, lambda other: classify.check(other.encode(), failed.subject)
    )


def _explained(
    failed: FailedCase, text: str, calls: _Calls, require: Callable[[str], None]
) -> Explanation:
    error = failed.error

    def fails(other: str) -> bool:
        nonlocal error
        found = error_of(require, other)
        facts = found.facts if isinstance(found, Violation) else None
        if isinstance(facts, Mislabelled) and isinstance(failed.facts, Mislabelled):
            # A plainer spelling falls under another rule, but has the same cause.
            is_same = (facts.text, facts.owed) == (other, failed.facts.owed)
        else:
            is_same = is_alike(found, failed.error)
        if found and is_same:
            error = found
        return is_same

    if isinstance(failed.facts, Mislabelled):
        text = failed.facts.text
    if is_repeatable(error):
        text = statements.shrunk(text, fails)
    call = calls.call(text)
    owed = None
    if isinstance(failed.facts, Mislabelled):
        owed = failed.facts.owed
        expected, script = _for_label(Mislabelled(text, owed), calls, failed.subject)
    elif failed.violation is not None:
        expected = "a label, as before"
        script = calls.setting.script([call], [call])
    else:
        expected = "a label, or a deliberate rejection"
        script = scripts.raising(calls.setting, call, error, may_reject=True)
    needs: tuple[str, ...] = ()
    if is_repeatable(error):
        needs = tuple(_needs(text, owed, failed.subject))
    return Explanation(
        function=calls.function,
        summary=summary_of(error),
        expected=expected,
        needs=needs,
        script=script,
    )


def _for_label(facts: Mislabelled, calls: _Calls, subject: Implementation) -> tuple[str, Script]:
    """Return the right label in words, and the script."""
    text, owed, kind = facts
    shown = [calls.call(text)]
    sign = "=="
    other = calls.read
    assert subject.parts is not None, "a classifier is a part"
    read = repr(subject.parts.read_label)
    if calls is _SQLPARSE:
        read = repr("SELECT")
    if owed is Owed.READ:
        expected = f"{read}, the label of reads"
    elif owed is Owed.NO_READ:
        if kind is None:
            statement = look_up(text)
            assert statement is not None, "only the catalog can settle that"
            kind = statement.kind
        effect = _EFFECTS.get(kind, f"is of the declared kind {kind}")
        expected = f"another label than {read}, because the statement {effect}"
        sign = "!="
    elif owed is Owed.FIRST_WORD:
        other = literal(text.split(maxsplit=1)[0].upper())
        expected = f"{other}, the first word"
    elif owed is Owed.NOT_UNKNOWN:
        expected = "two different labels"
        sign = "!="
        other = calls.call(UNKNOWN)
        shown.insert(0, other)
    else:
        expected = "the same label for both"
        other = calls.call(text.upper())
        shown.insert(0, other)
    assertion = f"{calls.comparable.format('label')} {sign} {calls.comparable.format(other)}"
    return expected, scripts.asserting(
        calls.setting, {"label": shown[-1]}, assertion, may_reject=owed is Owed.NO_READ, shown=shown
    )


def _needs(text: str, owed: Owed | None, subject: Implementation) -> Iterator[str]:
    """Yield the forms that mislead the classifier, or else the kind of statement that does."""
    statement = statements.entry_of(text)
    if owed is Owed.AS_UPPER_CASE:
        yield _FORMS[Form.CASE]
    elif statement is None:
        return
    elif forms := statement.forms:
        is_commented = not forms.isdisjoint([*kinds.COMMENTS, Form.EXECUTABLE_COMMENTS])
        incidental = {Form.WHITESPACE} if is_commented else set()
        yield from (_FORMS[form] for form in forms - incidental)
    elif statement.kind not in kinds.WRITING and owed is not Owed.NOT_UNKNOWN:
        yield f"a statement of the kind {statement.kind}"
    elif owed is Owed.NO_READ and _reads_unknown(subject):
        yield "a first word that the classifier does not know"
    else:
        yield f"a statement that begins with {text.split(maxsplit=1)[0]}"


def _reads_unknown(subject: Implementation) -> bool:
    parts = subject.parts
    assert parts is not None, "the subject is a classifier"
    assert parts.label is not None
    try:
        return parts.label(UNKNOWN) == parts.read_label
    except Exception:  # another bug of the classifier must not hide this one
        return False
