"""Writes the failures of a normalizer as calls."""

from __future__ import annotations

import dataclasses
import math
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.kit.reduction import first_failing, smallest
from fuzzfarm.targets.sql.checks import needs, one_value
from fuzzfarm.targets.sql.checks.bounds import PLACEHOLDER
from fuzzfarm.targets.sql.checks.claims import MARKER
from fuzzfarm.targets.sql.checks.expectations import STRING, Digests, Shorter
from fuzzfarm.targets.sql.checks.lexing import GAPS, LITERALS, Lexer
from fuzzfarm.targets.sql.checks.portable_statements import TokenKind
from fuzzfarm.targets.sql.explaining import costs, leaks
from fuzzfarm.targets.sql.explaining.shrinking import SECRET, SECRET_NUMBER, shrunk
from fuzzfarm.targets.sql.explaining.simpler_statements import simpler_pairs
from fuzzfarm.targets.sql.inputs import pairs
from fuzzfarm.targets.sql.inputs.owed_pairs import LENGTH, TABLE
from fuzzfarm.targets.sql.inputs.pairs import Claim, Pair
from fuzzfarm.targets.sql.interface import IMPLIED_BY, Implementation
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.growth import Scales
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import (
    Answers,
    Different,
    Holds,
    Omits,
    Owed,
    Quick,
    Same,
    Source,
)
from fuzzfarm.targets.toolkit.scripts import Script
from fuzzfarm.targets.toolkit.values import parts

_QUERY: Final = "SELECT a FROM t WHERE b = {}"
_FRAMES: Final = ("SELECT {}", _QUERY, "SELECT {}, {}", _QUERY + " AND c = {}")
"""The statements to which a failure moves if only its literals matter."""
_MOST_MOVED: Final = 3


def explain(failed: FailedCase) -> Explanation:
    """Return the calls that show a failure."""
    subject: Implementation = failed.subject
    owed = failed.owed
    pair = owed.pair if isinstance(owed, Digests) else pairs.decode(failed.data)
    lexer = Lexer.of(subject.features, pair.promise if pair else "")
    writer = _Writer(subject, CallWriter(subject.code, failed.calls), lexer)
    if isinstance(owed, Digests):
        return writer.for_pair(owed)
    if isinstance(owed, Shorter):
        return writer.for_length(owed)
    text = failed.attempt
    if not isinstance(text, str):
        return Explanation(function=writer.function)
    match owed:
        case Scales(growth):
            script = costs.growing(writer.setting, writer.call, growth, len(text))
            needed = writer.needs((growth.left + growth.right).decode("utf-8", "replace"))
            return writer.of_script(script, owed, needed, "time grows faster than the input")
        case Quick():
            script = writing.script(writer.setting, writer.call(text), owed)
            return writer.of_script(script, owed, writer.needs(text), "a short input takes long")
        case Answers():  # it has begun to reject the statement
            accepted = Holds("digest", wording="a digest, as before")
            return writer.of_digests({"digest": text}, accepted, writer.needs(text))
        case Same():
            return writer.for_second_pass(text, owed)
        case Holds():
            if owed is STRING:
                text = writer.shrunk_for(text, failed.error)
            return writer.of_digests({"digest": text}, owed, writer.needs(text))
    text = writer.shrunk_for(text, failed.error)
    owed = Answers(failed.error, may_reject=True, wording="a digest or a rejection")
    script = writing.script(writer.setting, writer.call(text), owed)
    return writer.of_script(script, owed, writer.needs(text))


class _Writer:
    """The writer of calls to one normalizer."""

    def __init__(self, subject: Implementation, calls: CallWriter, lexer: Lexer) -> None:
        self._subject = subject
        self._lexer = lexer
        self._accessor = _accessor(subject.sample, subject.field)
        self.call = calls.of_code
        self.function = calls.spelling.function
        self.setting = calls.spelling.setting()

    def of_script(
        self, script: Script, owed: Owed, needed: tuple[str, ...], summary: str = ""
    ) -> Explanation:
        """Return an explanation that names the normalizer."""
        return Explanation(
            function=self.function,
            summary=summary,
            expected=owed.words,
            needs=needed,
            script=script,
        )

    def of_digests(
        self,
        statements: Mapping[str, object],
        owed: Owed,
        needed: tuple[str, ...],
        shown: Sequence[str] = (),
    ) -> Explanation:
        """Return the explanation that gives a name to the digest of each statement."""
        calls = {name: self.call(text) + self._accessor for name, text in statements.items()}
        if owed.may_reject and self._subject.may_return_none:
            rejections = [f"{name} is None" for name in calls]
            condition = " or ".join([*rejections, writing.condition(owed, [*calls])])
            owed = Holds(condition, may_reject=True, wording=owed.words)
        return self.of_script(writing.script(self.setting, calls, owed, shown), owed, needed)

    def needs(self, *texts: str) -> tuple[str, ...]:
        """Return what is unusual about some statements."""
        return needs.of([token for text in texts for token in self._lexer.tokens(text)])

    def _digest(self, text: str) -> str | None:
        try:
            return self._subject.digest(text)
        except Exception:  # a smaller statement has met another bug
            return None

    def for_pair(self, digests: Digests) -> Explanation:
        """Explain digests that reveal a literal, or that relate in the wrong way."""
        if digests.pair.promise in (pairs.AS_BEFORE, pairs.IF_KNOWN):
            return self._for_one_place(digests.pair)
        leak = leaks.find(digests, self._lexer)
        if leak and (found := leaks.planted(leak, self._reveals)):
            return self._for_leak(*found)
        pair = digests.pair
        if digests.shown:
            return self._for_leak(pair.first, digests.shown.strip("'"))
        if pair.claim is Claim.SPELLED:
            wanted = literal("".join(pair.second.lower().split()))
            condition = f'"".join(digest.lower().split()) == {wanted}'
            owed = Holds(condition, may_reject=True, wording="the same tokens")
            return self.of_digests({"digest": pair.first}, owed, ("a statement without values",))
        return self._for_relation(pair)

    def _for_one_place(self, pair: Pair) -> Explanation:
        """Explain a pair in a vendor's syntax. The gate has reduced its own, and asked the base."""
        if pair.promise == pairs.IF_KNOWN:
            pair = smallest(pair, simpler_pairs, self._is_leak, budget=math.inf)
        needed = (pair.difference,)
        if marker := MARKER.search(self._digest(pair.second) or ""):
            secret = SECRET_NUMBER if marker[0].isdigit() else SECRET
            text = pair.second.replace(marker[0].lower(), secret)
            if not self._reveals(text, secret):
                text, secret = pair.second, marker[0].lower()
            return self._revealing(text, secret, needed)
        return self.of_digests(
            {"first": pair.first, "second": pair.second}, _relation(pair), needed
        )

    def _is_leak(self, pair: Pair) -> bool:
        return one_value.is_leak(pair, self._digest)

    def _reveals(self, text: str, secret: str) -> bool:
        return secret in (self._digest(text) or "").lower()

    def _for_leak(self, text: str, secret: str) -> Explanation:
        def fails(statement: str) -> bool:
            tokens = self._lexer.tokens(statement)
            is_value = any(token.kind in LITERALS and secret in token.text for token in tokens)
            return is_value and self._reveals(statement, secret)

        (text,) = shrunk(self._moved((text,), fails), self._lexer, fails)
        is_number = secret.isdigit()
        kind = TokenKind.NUMBER if is_number else TokenKind.STRING
        needed = self.needs(text)
        if not needs.forms(self._lexer.tokens(text)):
            # A clause that the normalizer skips reveals both kinds, and is one bug.
            if is_number:
                reveals_other = self._reveals(text.replace(secret, f"'{SECRET}'"), SECRET)
            else:
                swapped = text.replace(f"'{secret}'", SECRET_NUMBER)
                reveals_other = self._reveals(swapped, SECRET_NUMBER)
            if not reveals_other:
                needed += (kind.value,)
        return self._revealing(text, secret, needed)

    def _revealing(self, text: str, secret: str, needed: tuple[str, ...]) -> Explanation:
        is_number = secret.isdigit()
        kind = TokenKind.NUMBER if is_number else TokenKind.STRING
        words = f"no part of {secret if is_number else repr(secret)}"
        owed: Owed = Omits(secret, may_reject=True, wording=words)
        if secret not in (self._digest(text) or ""):  # the normalizer changes its case
            condition = f"{literal(secret)} not in digest.lower()"
            owed = Holds(condition, may_reject=True, wording=words)
        found = self.of_digests({"digest": text}, owed, needed)
        return dataclasses.replace(found, summary=f"the digest reveals {kind.value}")

    def _moved(self, texts: tuple[str, ...], fails: Callable[..., bool]) -> tuple[str, ...]:
        """Return the literals in a plain statement if they fail there, or else the same texts."""
        return first_failing(texts, self._in_frames(texts), lambda moved: fails(*moved))

    def _in_frames(self, texts: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
        columns = [
            [token.text for token in self._lexer.tokens(text) if token.kind in LITERALS]
            for text in texts
        ]
        if len(set(map(len, columns))) > 1:
            return
        for frame in _FRAMES:
            count = frame.count("{}")
            if not frame.startswith(_QUERY) and not self._hides_plain_values(frame):
                continue  # it has a bug of its own, which any literal would show
            for start in range(min(_MOST_MOVED, len(columns[0]) - count + 1)):
                yield tuple(frame.format(*column[start : start + count]) for column in columns)

    def _hides_plain_values(self, frame: str) -> bool:
        return all(
            self._digest(frame.replace("{}", value)) == self._digest(frame.replace("{}", other))
            for value, other in (("1", "2"), ("'x'", "'y'"))
        )

    def _for_relation(self, pair: Pair) -> Explanation:
        must_differ = pair.claim is Claim.DIFFERENT

        def fails(*texts: str) -> bool:
            first, second = map(self._digest, texts)
            is_judged = texts[0] != texts[1] and None not in (first, second)
            return is_judged and (first == second) == must_differ

        texts: tuple[str, ...] = (pair.first, pair.second)
        if pair.claim is Claim.HIDDEN:
            texts = shrunk(self._moved(texts, fails), self._lexer, fails)
        elif self._is_owed_anywhere(pair):
            texts = shrunk(self._with_gap_moved(texts, fails), self._lexer, fails)
        named = dict(zip(("first", "second"), texts, strict=True))
        owed = _relation(pair)
        if pair.premise:
            named = dict(zip(("shorter", "longer"), pair.premise, strict=True)) | named
            condition = f"{writing.condition(owed, [*named])} or shorter != longer"
            words = _relation(pair, "the last two statements").words
            owed = Holds(condition, may_reject=True, wording=words)
        return self.of_digests(named, owed, self._needs_of(pair, texts))

    def _is_owed_anywhere(self, pair: Pair) -> bool:
        """Return whether a claim also holds for a smaller statement with the same difference."""
        if pair.difference in (LENGTH, TABLE):  # a list must keep its length, and a table its role
            return False
        broad = IMPLIED_BY.get(pair.promise)
        return not pair.promise or bool(broad and self._subject.features.declaration_of(broad))

    def _with_gap_moved(
        self, texts: tuple[str, ...], fails: Callable[..., bool]
    ) -> tuple[str, ...]:
        """Return a plain statement with the comments or whitespace that differ, if that fails."""
        tokens = zip(*map(self._lexer.tokens, texts), strict=False)
        gaps = [
            (first, second)
            for first, second in tokens
            if first != second and first.kind is second.kind and first.kind in GAPS
        ]
        moved: list[tuple[str, ...]] = []
        for first, second in gaps[:_MOST_MOVED]:
            frame = "SELECT a {} FROM t"
            if first.kind is TokenKind.BLANK:
                frame = "SELECT a{}FROM t"
            moved.append((frame.format(first.text), frame.format(second.text)))
        return first_failing(texts, moved, lambda other: fails(*other))

    def _needs_of(self, pair: Pair, texts: tuple[str, ...]) -> tuple[str, ...]:
        first, second = map(self._lexer.tokens, texts)
        if pair.claim is not Claim.HIDDEN and pair.promise and not self._is_owed_anywhere(pair):
            _, _, word = pair.promise.partition(":")
            return (word.replace("-", " "),)
        if pair.difference in (TokenKind.SIGN.value, TABLE):
            return (pair.difference,)
        if pair.claim is Claim.DIFFERENT:
            lettered = self._digest(re.sub(r"(?<=\w)\d+", "x", texts[1]))
            if lettered != self._digest(texts[0]):
                return ("digits in names",)
        if forms := needs.forms([*first, *second]):
            return forms
        has_place = pair.claim is not Claim.SAME or pair.difference == LENGTH
        if has_place and (constructs := needs.constructs(second)):
            return constructs
        return (pair.difference,)

    def for_length(self, owed: Shorter) -> Explanation:
        """Explain a digest that is too long."""
        counted = "digest"
        if owed.counts_placeholders_once:
            counted = f're.sub(r"{PLACEHOLDER.pattern}", "?", digest)'
        words = f"at most {owed.most} characters, for {len(owed.text)} in the statement"
        if owed.advice:
            words += f"; {owed.advice}"
        short = Holds(f"len({counted}) <= {owed.most}", may_reject=True, wording=words)
        shown = f"len({self.call(owed.text)}{self._accessor})"
        return self.of_digests({"digest": owed.text}, short, (), [shown])

    def for_second_pass(self, text: str, owed: Same) -> Explanation:
        """Explain a digest that changes when it is normalized."""

        def fails(statement: str) -> bool:
            digest = self._digest(statement)
            return digest is not None and self._digest(digest) not in (digest, None)

        (text,) = shrunk(self._moved((text,), fails), self._lexer, fails)
        once, twice = (self.call(given) + self._accessor for given in (text, Source("digest")))
        statements = {"digest": text, "again": Source("digest")}
        shown = [f"digest = {once}", "digest", twice]
        return self.of_digests(statements, owed, self.needs(text), shown)

    def shrunk_for(self, text: str, error: BaseException) -> str:
        """Return a smaller statement that gives the same error."""

        def fails(statement: str) -> bool:
            found = same_failure.error_of(self._subject.digest, statement)
            return same_failure.is_same(found, error)

        if same_failure.is_cheap(error):
            (text,) = shrunk((text,), self._lexer, fails)
        return text


def _relation(pair: Pair, statements: str = "both statements") -> Owed:
    """Return the relation that the digests of a pair owe."""
    if pair.claim is Claim.DIFFERENT:
        return Different(may_reject=True, wording=f"different digests for {statements}")
    return Same(may_reject=True, wording=f"the same digest for {statements}")


def _accessor(record: object, field: int | None) -> str:
    """Return the code that takes the digest out of a result, such as `[0]` or `.text`."""
    if field is None:
        return ""
    inside = parts(record)
    if isinstance(record, Mapping):
        return f"[{literal(inside[field - 1])}]"  # keys and values alternate among the parts
    names: Iterable[str] = dir(record)
    if isinstance(record, tuple | list):
        names = getattr(record, "_fields", ())
    public_first = sorted(names, key=lambda name: name.startswith("_"))
    held = (name for name in public_first if getattr(record, name, None) == inside[field])
    return next((f".{name}" for name in held), f"[{field}]")
