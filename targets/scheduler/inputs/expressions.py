"""Strategies for valid and damaged cron expressions.

Each decision is a separate draw with the simplest choice first, so that engines can mutate and
shrink it. Strategies without arguments are built once, because building and validating a strategy
costs more than drawing from it.
"""

from __future__ import annotations

from typing import Final

from hypothesis import strategies as st
from hypothesis.strategies import DrawFn, SearchStrategy

from fuzzfarm.targets.scheduler.checks.cron.terms import FIVE, MONTHS, WEEKDAYS, CronField
from fuzzfarm.targets.scheduler.inputs.invalid_fragments import (
    DAMAGES,
    GAPS,
    NO_SIGNS,
    WRONG,
    beyond,
)

WORDS: Final = (
    "@daily",
    "@hourly",
    "@weekly",
    "@monthly",
    "@yearly",
    "@annually",
    "@midnight",
    "@reboot",
    "@",
    "@DAILY",
    "@every 1h",
    "@never",
    "@Weekly",
    "@hourly ",
)
EDGES: Final = {
    CronField.SECOND: (0, 30, 59, 1, 15, 20, 45),
    CronField.MINUTE: (0, 30, 59, 1, 15, 20, 45),
    CronField.HOUR: (0, 2, 1, 3, 23, 12, 6),
    CronField.DAY: (1, 31, 30, 29, 28, 15, 13),
    CronField.MONTH: (1, 2, 3, 12, 4, 10, 11),
    CronField.WEEKDAY: (0, 7, 1, 6, 5, 3),
    CronField.YEAR: (2020, 2024, 2099, 1970, 2023, 2030),
}
NAMES: Final = {CronField.MONTH: MONTHS, CronField.WEEKDAY: WEEKDAYS}
SIGNS: Final = {
    CronField.DAY: ("L", "{}W", "LW", "1W", "2W", "W{}", "L-{}", "{}-L", "31W", "WL", "l", "L-3"),
    CronField.WEEKDAY: (
        "{}L",
        "L{}",
        "{}#1",
        "{}#5",
        "{}#3",
        "{}#L",
        "7#2",
        "fri#4",
        "L5",
        "7L",
        "{0}#1,{0}#3",
    ),
}
_STEPS: Final = (*(1, 2, 3, 5, 7, 10, 15, 20) * 3, *range(1, 71), 100, 366)
_OPEN: Final = (CronField.DAY, CronField.WEEKDAY)


def _values(field: CronField) -> SearchStrategy[str]:
    """Return a strategy for one value of a field: a number, a name or a zero-padded number."""
    edges = [str(number) for number in EDGES[field]]
    numbers = [str(number) for number in range(field.low, field.high + 1)]
    few = max(len(numbers) // (2 * len(edges)), 1)
    names = NAMES.get(field, ())
    written = [name.upper() for name in names[::3]] + [name.title() for name in names[1::3]]
    return st.sampled_from(
        (*edges * few, *numbers, *names, *written, *(edge.zfill(2) for edge in edges[:3]))
    )


VALUES: Final = {field: _values(field) for field in CronField}
STEPS: Final = st.sampled_from([f"/{step}" for step in _STEPS])
_STEP_OR_NONE: Final = st.sampled_from(("", "", "", *(f"/{step}" for step in _STEPS)))
_PLAIN: Final = ("value", "value", "star", "range", "start", "whole", "range step", "star")
_FORMS: Final = {
    field: st.sampled_from((*_PLAIN, "sign", "sign", "sign") if field in SIGNS else _PLAIN)
    for field in CronField
}
_WHOLE: Final[dict[CronField, SearchStrategy[str]]] = {
    field: st.sampled_from(
        ("0-6", "1-7", "0-7", "sun-sat", "mon-sun")
        if field is CronField.WEEKDAY
        else (
            f"{field.low}-{field.high}",
            f"{field.low}-{field.high - 1}",
            f"{field.low + 1}-{field.high}",
            f"{field.low}-{field.high - 2},{field.high}",
            *(("2-31,L", "1-29,31,L", "31-L") if field is CronField.DAY else ()),
        )
    )
    for field in CronField
}
_SIGN: Final = {field: st.sampled_from(signs) for field, signs in SIGNS.items()}
_ENDS_OF_RANGE: Final = st.sampled_from(("up", "up", "up", "up", "as drawn", "as drawn", "one"))


@st.composite
def _terms(draw: DrawFn, field: CronField) -> str:
    """Draw one well-formed term of a field. A range may be reversed or have equal ends."""
    form = draw(_FORMS[field])
    match form:
        case "value":
            return draw(VALUES[field])
        case "star":
            return "*" + draw(STEPS)
        case "start":
            return draw(VALUES[field]) + draw(STEPS)
        case "whole":
            return draw(_WHOLE[field]) + draw(_STEP_OR_NONE)
        case "sign":
            sign = draw(_SIGN[field])
            return sign.format(draw(VALUES[field])) if "{" in sign else sign
    low, high = draw(VALUES[field]), draw(VALUES[field])
    ends = draw(_ENDS_OF_RANGE)
    if ends == "one":
        high = low
    elif ends == "up" and low.isdigit() and high.isdigit() and int(low) > int(high):
        low, high = high, low
    return f"{low}-{high}" + (draw(STEPS) if form == "range step" else "")


TERMS: Final = {field: _terms(field) for field in CronField}


def _fields(field: CronField) -> SearchStrategy[str]:
    """Return a strategy for a whole field, which is usually a star or a single term."""
    term = TERMS[field]
    star = st.sampled_from(("*", "*", "*", "?") if field in _OPEN else ("*",))
    return st.one_of(
        star,
        star,
        term,
        term,
        st.tuples(term, term).map(",".join),
        st.tuples(term, term, term).map(",".join),
    )


FIELDS: Final = {field: _fields(field) for field in CronField}
_LISTS: Final = {
    field: st.one_of(
        TERMS[field], st.tuples(TERMS[field], TERMS[field]).map(",".join), TERMS[field]
    )
    for field in CronField
}
"""The strategies for fields of one or two terms, which exclude a lone `*` or `?`."""


@st.composite
def _hashes(draw: DrawFn, field: CronField) -> str:
    """Draw an `H` or `R` term with an optional range and an optional step."""
    letter = draw(_LETTERS)
    bounds = f"({draw(_BOUNDS[field])}-{draw(_BOUNDS[field])})" if draw(_BOOLEANS) else ""
    return letter + bounds + draw(_HASH_STEPS)


_BOOLEANS: Final = st.booleans()
_LETTERS: Final = st.sampled_from("HhRr")
_BOUNDS: Final = {
    field: st.sampled_from((*range(field.low, field.high + 1), field.high + 1, field.low, 99))
    for field in CronField
}
_HASH_STEPS: Final = st.sampled_from(
    (*("", "/0") * 4, *(f"/{step}" for step in (*range(1, 31), 40, 59, 60)))
)
HASHES: Final = {field: _hashes(field) for field in CronField}
_HASHED: Final = {
    field: st.one_of(st.just("*"), HASHES[field], FIELDS[field]) for field in CronField
}
_FIELD_ORDER: Final = (*FIVE, CronField.SECOND, CronField.YEAR)
_COUNTS: Final = st.sampled_from((5, 5, 5, 6, 7))
_SECOND_AT: Final = st.sampled_from((5, 0))


@st.composite
def _proper(draw: DrawFn, counted: bool) -> str:
    """Draw a well-formed expression with five fields, or with five to seven if `counted` is set."""
    count = draw(_COUNTS) if counted else 5
    parts = [draw(FIELDS[field]) for field in FIVE]
    if count > 5:
        parts.insert(draw(_SECOND_AT), draw(FIELDS[CronField.SECOND]))
    if count > 6:
        parts.append(draw(FIELDS[CronField.YEAR]))
    return " ".join(parts)


PROPER: Final = _proper(counted=True)
FIVE_FIELDS: Final = _proper(counted=False)
_WHICH: Final = st.sampled_from((0, 1, 2, 3, 4, 2, 4))
"""The index of a field. The day fields are favoured because they have the most rules."""
_BASES: Final = st.sampled_from(("* * * * *", "0 0 * * *", "* * * * *", "30 12 1 1 *"))
_MORE: Final = st.sampled_from(("", "", "", "first", "last", "year"))


@st.composite
def _lone(draw: DrawFn) -> str:
    """Draw an expression in which only one field is unusual."""
    parts = draw(_BASES).split(" ")
    more = draw(_MORE)
    at = draw(_WHICH)
    if more == "first":
        return " ".join((draw(_LISTS[CronField.SECOND]), *parts))
    if more == "last":
        return " ".join((*parts, draw(_LISTS[CronField.SECOND])))
    if more == "year":
        return " ".join((*parts, "0", draw(_LISTS[CronField.YEAR])))
    parts[at] = draw(_LISTS[FIVE[at]])
    return " ".join(parts)


LONE: Final = _lone()
_SHAPES: Final = st.sampled_from(
    ("date", "date", "month", "day", "week", "either", "rare", "monthly")
)
_ENDS: Final = st.sampled_from(
    ("30", "31", "29", "28", "1", "L", "27", "26", "1,30", "29,30", "28-31", "*/7", "*")
)


_RARE: Final = st.sampled_from(
    (
        "29 2 *",
        "* 2 1#5",
        "29 2 ?",
        "* feb sat#5",
        "L 2 *",
        "29,30 2 *",
        "30 2 *",
        "* 2 5#5",
        "31 4 1",
        "30,L 2 *",
        "31W 2 *",
    )
)
"""Day, month and weekday fields that match once in several years, or never."""


@st.composite
def _sparse(draw: DrawFn) -> str:
    """Draw a fixed time of day on few days, so that the subject has to search far."""
    shape = draw(_SHAPES)
    clock = f"{draw(VALUES[CronField.MINUTE])} {draw(VALUES[CronField.HOUR])}"
    if shape == "rare":
        return f"{clock} {draw(_RARE)}"
    day = draw(FIELDS[CronField.DAY] if shape == "day" else _ENDS)
    if shape == "monthly":
        return f"{clock} {day} * *"
    month = (
        draw(FIELDS[CronField.MONTH])
        if shape in ("month", "day")
        else draw(VALUES[CronField.MONTH])
    )
    week = draw(FIELDS[CronField.WEEKDAY]) if shape in ("week", "either") else "*"
    return f"{clock} {day} {'*' if shape == 'week' else month} {week}"


SPARSE: Final = _sparse()


@st.composite
def _hashed(draw: DrawFn) -> str:
    """Draw an expression with `H` or `R` in some fields."""
    count = draw(_COUNTS)
    return " ".join([draw(_HASHED[field]) for field in _FIELD_ORDER[:count]])


@st.composite
def _lone_hash(draw: DrawFn) -> str:
    parts = ["*"] * 5
    at = draw(_WHICH)
    parts[at] = draw(HASHES[FIVE[at]])
    return " ".join(parts)


HASHED: Final = st.one_of(_lone_hash(), _hashed())
_DAMAGED: Final = st.sampled_from(
    ("wrong", "beyond", "joined", "beyond", "gap", "fewer", "more", "text", "gap", "joined", "long")
)
_WRONG: Final = st.sampled_from(WRONG)
_BEYOND: Final = {field: st.sampled_from(beyond(field)) for field in CronField}
_JOINS: Final = st.sampled_from(("{0},{1}", "{0}-{1}", "{0}/{1}", "{1},{0}", "{0}{1}", "{1}{0}"))
_EXTRA: Final = st.sampled_from(("*", "0", "x", "* *", "* * *", "0 0", "2024 *", "* * * *"))
_ALPHABET: Final = "0123456789*/-,?#LWHR()@ \tjanmonsu\u0661\u00a0"
_TEXT: Final = st.text(_ALPHABET, max_size=6) | st.text(max_size=4)
_LENGTHS: Final = st.sampled_from((24, 40, 60, 100))
_TAILS: Final = st.sampled_from(("", "x", ",", "/", "-"))
"""The text after a long list, which can make a regular expression backtrack without end."""
_GAPS: Final = st.sampled_from(GAPS)
_WHERE: Final = st.sampled_from(("at", "everywhere", "behind", "around"))
_NO_SIGNS: Final = {field: st.sampled_from(signs) for field, signs in NO_SIGNS.items()}
_FORM: Final = st.sampled_from(DAMAGES)


@st.composite
def _damaged(draw: DrawFn) -> str:
    """Draw an expression with one invalid or unusual detail."""
    parts = draw(_DAMAGED_BASES).split(" ")
    form, at = draw(_DAMAGED), draw(_WHICH)
    field = FIVE[at]
    match form:
        case "wrong":
            parts[at] = draw(_WRONG)
        case "beyond" if draw(_BOOLEANS) and field in _OPEN:
            parts[at] = draw(_NO_SIGNS[field]).format(draw(VALUES[field]))
        case "beyond":
            parts[at] = draw(_FORM).replace("{1}", draw(_BEYOND[field]))
            if "{0}" in parts[at]:
                parts[at] = parts[at].replace("{0}", draw(VALUES[field]))
        case "joined":
            joined = draw(_JOINS).replace("{0}", draw(VALUES[field]))
            parts[at] = joined.replace("{1}", draw(_WRONG))
        case "fewer":
            del parts[at:]
        case "more":
            parts.append(draw(_EXTRA))
        case "text":
            parts[at] = draw(_TEXT)
        case "long":
            parts[at] = ",".join([draw(VALUES[field])] * draw(_LENGTHS)) + draw(_TAILS)
        case _:
            return _with_gap(" ".join(parts), draw(_GAPS), draw(_WHERE), at)
    return " ".join(parts)


def _with_gap(text: str, gap: str, where: str, at: int) -> str:
    """Put `gap` in place of the space after field `at` or of all spaces, or add it at the ends."""
    match where:
        case "around":
            return gap + text + gap
        case "behind":
            return text + gap
        case "everywhere":
            return text.replace(" ", gap)
    parts = text.split(" ")
    return " ".join((*parts[:at], gap.join(parts[at : at + 2]), *parts[at + 2 :]))


_DAMAGED_BASES: Final = st.one_of(_BASES, st.just("* * * * * 0"), FIVE_FIELDS, PROPER)
DAMAGED: Final = _damaged()
_WORDS: Final = st.sampled_from(WORDS)
_TEXTS: Final = st.one_of(LONE, SPARSE, PROPER, HASHED, DAMAGED, DAMAGED, DAMAGED, _WORDS)


def texts() -> SearchStrategy[str]:
    """Return a strategy for expressions of all kinds, many of them damaged."""
    return _TEXTS
