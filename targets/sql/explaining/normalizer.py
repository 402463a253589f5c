"""Writes the failures of the user's normalizer as calls."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.sql.checks import needs, one_value
from fuzzfarm.targets.sql.checks.bounds import PLACEHOLDER
from fuzzfarm.targets.sql.checks.claims import MARKER
from fuzzfarm.targets.sql.checks.expectations import Attempt, Demand, Digests, Shorter
from fuzzfarm.targets.sql.checks.lexing import GAPS, LITERALS, Lexer
from fuzzfarm.targets.sql.checks.portable_statements import TokenKind
from fuzzfarm.targets.sql.explaining import costs, leaks
from fuzzfarm.targets.sql.explaining.shrinking import SECRET, SECRET_NUMBER, shrunk
from fuzzfarm.targets.sql.explaining.simpler_statements import simpler_pairs
from fuzzfarm.targets.sql.inputs import pairs
from fuzzfarm.targets.sql.inputs.owed_pairs import LENGTH, TABLE
from fuzzfarm.targets.sql.inputs.pairs import Claim, Pair
from fuzzfarm.targets.sql.interface import IMPLIED_BY
from fuzzfarm.targets.sql.subjects.code import OwnNormalizer
from fuzzfarm.targets.toolkit import same_failure, scripts
from fuzzfarm.targets.toolkit.contracts import ACCEPTS_VALID_INPUT
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.growth import Growth
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.values import parts

_QUERY: Final = "SELECT a FROM t WHERE b = {}"
_FRAMES: Final = ("SELECT {}", _QUERY, "SELECT {}, {}", _QUERY + " AND c = {}")
"""The statements to which a failure moves if only its literals matter."""
_MOST_MOVED: Final = 3
_OF_ONE_RESULT: Final = {
    Demand.STRING: ("a string, or a rejection", "isinstance(digest, str)"),
    Demand.NOT_EMPTY: ("a digest that is not empty, or a rejection", "digest.strip()"),
    Demand.UTF_8: ("valid Unicode", 'digest.encode("utf-8", "replace").decode() == digest'),
}


def explain(failed: FailedCase, subject: OwnNormalizer) -> Explanation:
    """Return the calls that show a failure."""
    facts = failed.facts
    attempt = failed.attempt
    pair = pairs.decode(failed.data)
    if isinstance(facts, Digests):
        pair = facts.pair
    lexer = Lexer.of(subject.features, pair.promise if pair else "")
    writer = _Writer(subject, Spelling.of(subject.code, failed.calls), lexer)
    if isinstance(facts, Digests):
        return writer.for_pair(facts)
    if isinstance(facts, Shorter):
        return writer.for_length(facts)
    if not isinstance(attempt, Attempt):
        return writer.explanation("")
    if isinstance(facts, Demand) and facts is not Demand.QUICK:
        return writer.for_demand(facts, attempt.text, failed.error)
    if failed.violation is None:
        return writer.for_exception(attempt.text, failed.error)
    if failed.violation.broken is ACCEPTS_VALID_INPUT:
        script = writer.asserting({"digest": attempt.text}, "digest", may_reject=False)
        return writer.explanation("a digest, as before", writer.needs(attempt.text), script)
    if isinstance(facts, Growth):
        script = costs.growing(writer.setting, writer.spelling.call, facts, len(attempt.text))
        repeated = (facts.left + facts.right).decode("utf-8", "replace")
        found = writer.explanation("time that grows linearly", writer.needs(repeated), script)
        return dataclasses.replace(found, summary="time grows faster than the input")
    script = costs.slow(writer.setting, writer.call(attempt.text))
    found = writer.explanation("a quick answer", writer.needs(attempt.text), script)
    return dataclasses.replace(found, summary="a short input takes long")


class _Writer:
    """The writer of calls to one normalizer."""

    def __init__(self, subject: OwnNormalizer, spelling: Spelling, lexer: Lexer) -> None:
        self._subject = subject
        self.spelling = spelling
        self._lexer = lexer
        self._accessor = _accessor(subject.sample, subject.field)
        self.setting = scripts.Setting((*spelling.imports, "import re"))

    def explanation(
        self, expected: str, needed: tuple[str, ...] = (), script: scripts.Script | None = None
    ) -> Explanation:
        """Return an explanation that names the normalizer."""
        function = self.spelling.function
        return Explanation(function=function, expected=expected, needs=needed, script=script)

    def call(self, text: str) -> str:
        """Return the call for a statement."""
        return self.spelling.call(literal(text))

    def needs(self, *texts: str) -> tuple[str, ...]:
        """Return what is unusual about some statements."""
        return needs.of([token for text in texts for token in self._lexer.tokens(text)])

    def asserting(
        self, texts: Mapping[str, str], assertion: str, *, may_reject: bool = True
    ) -> scripts.Script:
        """Return the script that gives a name to the digest of each statement."""
        results = {name: self.call(text) + self._accessor for name, text in texts.items()}
        return self._script(results, assertion, may_reject=may_reject)

    def _script(
        self, results: Mapping[str, str], assertion: str, *, may_reject: bool = True
    ) -> scripts.Script:
        if may_reject and self._subject.may_return_none:
            assertion = " or ".join([*(f"{name} is None" for name in results), assertion])
        return scripts.asserting(self.setting, results, assertion, may_reject=may_reject)

    def _digest(self, text: str) -> str | None:
        try:
            return self._run(text)
        except Exception:  # a smaller statement has met another bug
            return None

    def _run(self, text: str) -> str | None:
        assert self._subject.digest is not None, "the user's code is a normalizer"
        return self._subject.digest(text)

    def for_pair(self, facts: Digests) -> Explanation:
        """Explain digests that reveal a literal, or that relate in the wrong way."""
        if facts.pair.promise in (pairs.AS_BEFORE, pairs.IF_KNOWN):
            return self._for_one_place(facts.pair)
        leak = leaks.find(facts, self._lexer)
        if leak and (found := leaks.planted(leak, self._reveals)):
            return self._for_leak(*found)
        pair = facts.pair
        if facts.shown:
            return self._for_leak(pair.first, facts.shown.strip("'"))
        if pair.claim is Claim.SPELLED:
            wanted = literal("".join(pair.second.lower().split()))
            script = self.asserting(
                {"digest": pair.first}, f'"".join(digest.lower().split()) == {wanted}'
            )
            return self.explanation("the same tokens", ("a statement without values",), script)
        return self._for_relation(pair)

    def _for_one_place(self, pair: Pair) -> Explanation:
        """Explain a pair in a vendor's syntax. The gate has reduced its own, and asked the base."""
        if pair.promise == pairs.IF_KNOWN:
            while simpler := next(filter(self._is_leak, simpler_pairs(pair)), None):
                pair = simpler
        needed = (pair.difference,)
        if marker := MARKER.search(self._digest(pair.second) or ""):
            secret = SECRET_NUMBER if marker[0].isdigit() else SECRET
            text = pair.second.replace(marker[0].lower(), secret)
            if not self._reveals(text, secret):
                text, secret = pair.second, marker[0].lower()
            return self._revealing(text, secret, needed)
        sign = "!=" if pair.claim is Claim.DIFFERENT else "=="
        script = self.asserting(
            {"first": pair.first, "second": pair.second}, f"first {sign} second"
        )
        expected = "different digests" if sign == "!=" else "the same digest"
        return self.explanation(f"{expected} for both statements", needed, script)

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
        digest = "digest"
        if secret not in (self._digest(text) or ""):  # the normalizer changes its case
            digest = "digest.lower()"
        script = self.asserting({"digest": text}, f"{literal(secret)} not in {digest}")
        found = self.explanation(
            f"no part of {secret if is_number else repr(secret)}", needed, script
        )
        return dataclasses.replace(found, summary=f"the digest reveals {kind.value}")

    def _moved(self, texts: tuple[str, ...], fails: Callable[..., bool]) -> tuple[str, ...]:
        """Return the literals in a plain statement if they fail there, or else the same texts."""
        columns = [
            [token.text for token in self._lexer.tokens(text) if token.kind in LITERALS]
            for text in texts
        ]
        if len(set(map(len, columns))) > 1:
            return texts
        for frame in _FRAMES:
            count = frame.count("{}")
            if not frame.startswith(_QUERY) and not self._hides_plain_values(frame):
                continue  # it has a bug of its own, which any literal would show
            for start in range(min(_MOST_MOVED, len(columns[0]) - count + 1)):
                moved = tuple(frame.format(*column[start : start + count]) for column in columns)
                if fails(*moved):
                    return moved
        return texts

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
        assertion = "first != second" if must_differ else "first == second"
        calls = "both statements"
        if pair.premise:
            named = dict(zip(("shorter", "longer"), pair.premise, strict=True)) | named
            assertion += " or shorter != longer"
            calls = "the last two statements"
        script = self.asserting(named, assertion)
        expected = "different digests" if must_differ else "the same digest"
        return self.explanation(f"{expected} for {calls}", self._needs_of(pair, texts), script)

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
        for first, second in gaps[:_MOST_MOVED]:
            frame = "SELECT a {} FROM t"
            if first.kind is TokenKind.BLANK:
                frame = "SELECT a{}FROM t"
            moved = (frame.format(first.text), frame.format(second.text))
            if fails(*moved):
                return moved
        return texts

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

    def for_length(self, facts: Shorter) -> Explanation:
        """Explain a digest that is too long."""
        counted = "digest"
        if facts.counts_placeholders_once:
            counted = f're.sub(r"{PLACEHOLDER.pattern}", "?", digest)'
        script = self.asserting({"digest": facts.text}, f"len({counted}) <= {facts.most}")
        shown = scripts.Step(f"len({script.session[-1].code})")
        expected = f"at most {facts.most} characters, for {len(facts.text)} in the statement"
        if facts.advice:
            expected += f"; {facts.advice}"
        return self.explanation(expected, script=dataclasses.replace(script, session=[shown]))

    def for_demand(self, demand: Demand, text: str, error: BaseException) -> Explanation:
        """Explain a digest that is no text, or that changes when it is normalized."""
        if demand is Demand.STRING:
            text = self._shrunk_for(text, error)
        if demand is not Demand.IDEMPOTENT:
            expected, assertion = _OF_ONE_RESULT[demand]
            script = self.asserting({"digest": text}, assertion)
            return self.explanation(expected, self.needs(text), script)

        def fails(statement: str) -> bool:
            digest = self._digest(statement)
            return digest is not None and self._digest(digest) not in (digest, None)

        (text,) = shrunk(self._moved((text,), fails), self._lexer, fails)
        once = self.call(text) + self._accessor
        twice = self.spelling.call("digest") + self._accessor
        script = self._script({"digest": once, "again": twice}, "again == digest")
        session = [scripts.Step(code) for code in (f"digest = {once}", "digest", twice)]
        script = dataclasses.replace(script, session=session)
        return self.explanation("the same digest again", self.needs(text), script)

    def for_exception(self, text: str, error: BaseException) -> Explanation:
        """Explain an exception, a hang or a lack of memory."""
        text = self._shrunk_for(text, error)
        script = scripts.raising(self.setting, self.call(text), error, may_reject=True)
        return self.explanation("a digest or a rejection", self.needs(text), script)

    def _shrunk_for(self, text: str, error: BaseException) -> str:
        def fails(statement: str) -> bool:
            return same_failure.is_same(same_failure.error_of(lambda: self._run(statement)), error)

        if same_failure.is_cheap(error):
            (text,) = shrunk((text,), self._lexer, fails)
        return text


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
