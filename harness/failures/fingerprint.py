"""What makes two sightings the same crash: a failure folded to one line, and that line to an id.

A fingerprint says where a failure began, not what happened on the way: the error at the root of
the chain, the module of the subject that it came from, and what that module was doing. How it was
called, what was made of the error, line numbers, local names and values do not matter, and the
name of the function only where the failing statement says too little or calls a library. It is the
same on every machine and on CPython 3.11 to 3.14, live and read from text. See docs/crash-ids.md.
Pure; standard library only.
"""

from __future__ import annotations

import collections
import dataclasses
import hashlib
import itertools
import json
import re
from collections.abc import Sequence

from fuzzfarm.harness.failures.failure import ENDLESS_IN, Failure, Frame
from fuzzfarm.harness.failures.frames import (
    ASSERTER,
    OURS,
    RAISER,
    Sieve,
    bare,
    is_event_loop,
    place,
    qualified_place,
    test_of,
)
from fuzzfarm.harness.failures.origin import causes, links, origin, resolved, with_group_calls
from fuzzfarm.harness.failures.statement import (
    first_choice,
    literal,
    operand,
    raises,
    shape,
    surroundings,
)
from fuzzfarm.targets.support.moved import original_name

VERSION = 8
"""Changes whenever the same failure would get another fingerprint than before."""
FORM = "v2"
"""What a fingerprint begins with: its parts are the same since the second version.

The fifth one leaves out in which of the farm's own modules a class is; the sixth names the function
that a hang is in, whoever calls an assertion helper, and the check whose subject cannot read what
it wrote. The seventh has the last name of a class, the file that does not compile, and of a
condition only the operand that failed. The eighth names the function that called a failing library,
and the one that raised an exception group whose members have no traceback.
"""
TITLE_MESSAGE = 80
"""Characters of a message that go into a title."""
MAX_WORDS = 5
"""First words of a raised message that name a crash."""

_VALUES = ("\n  expected:", "\n  actual:")
_RENAMED = {"re.PatternError": "re.error"}  # 3.13 renamed the class
_FORMER = {"Hang": "harness.failure.Hang", "Violation": "targets.oracles.Violation"}
_DEEP_STACK = 80
"""Frames of a stack that may have ended a process by its depth (faulthandler shows 100)."""
_VALUE = r"['\"`(\[{<]|(?<![\w.])-?\d|\\|(?<!\w)[A-Za-z]?:?/\w|\x1b"
_EDGES = " :,;-.="
_UNKNOWN_NAME = re.compile(r"name '(\w+)' is not defined")
SYNTAX = ("SyntaxError", "IndentationError", "TabError")
_NOT_COMPILED = re.compile(r"\(([^()]+)\.py, line \d+\)$")
_NOT_SET = re.compile(r"\w+ assignment index|'\w+' object does not support item assignment")
_TEMPLATE = re.compile(rf"(?:(?!{_VALUE}).)*")


@dataclasses.dataclass(frozen=True, slots=True)
class Parts:
    """What a fingerprint is made of, each readable by itself; empty where it does not count.

    `place` is a module or `module.function`, `detail` what failed there.
    """

    kind: str
    type: str
    place: str = ""
    detail: str = ""


def fingerprint(failure: Failure, own: tuple[str, ...]) -> str:
    """Name of a failure in one readable line, equal for sightings of the same crash.

    `own` are the prefixes of the subject's own modules; empty where they are not known. The parts,
    split by `|`: version, kind, type, place, detail.

    >>> read = Frame("redis._parsers.resp2", "_RESP2Parser._read_response", 63, "", "int(response)")
    >>> fingerprint(Failure("exception", "ValueError", "…", frames=(read,)), ("redis._parsers",))
    'v2|exception|ValueError|resp2._read_response|int(_)'
    """
    return _line(parts(failure, own))


def _line(found: Parts) -> str:
    told = (found.kind, found.type, found.place, found.detail)
    return "|".join(_plain(part) for part in (FORM, *told) if part)


def former(failure: Failure, own: tuple[str, ...]) -> tuple[str, ...]:
    """Lines that older versions gave this failure, the newest first, where they are others; see
    `FORM`."""
    whole = resolved(failure)
    fifth = parts(failure, own, 5)
    lines = [_line(parts(failure, own, 7)), _line(parts(failure, own, 6)), _line(fifth)]
    name = origin(whole, Sieve(whole, own, libraries=False)).type
    if name in _FORMER or name.startswith(OURS):
        then = _FORMER.get(name) or _type(original_name(name).removeprefix(OURS))
        lines.append(_line(dataclasses.replace(fifth, type=then)))
    now = fingerprint(failure, own)
    return tuple(line for line in dict.fromkeys(lines) if line != now)


def coarser(failure: Failure, own: tuple[str, ...]) -> str:
    """Return the line of version 7 if that differs. Other crashes may have had the same line."""
    line = _line(parts(failure, own, 7))
    return "" if line == fingerprint(failure, own) else line


def parts(failure: Failure, own: tuple[str, ...], version: int = VERSION) -> Parts:
    """Parts of the failure's fingerprint, by the rules of a version from the fifth on."""
    found, test = _parts(failure, own, version)
    last = found.type.rpartition(".")[2]
    if version > 6 and last.lower() != "error":  # rich, IPython and Django print no more of it
        found = dataclasses.replace(found, type=last)
    return dataclasses.replace(found, place=test) if test else found


def _parts(failure: Failure, own: tuple[str, ...], version: int) -> tuple[Parts, str]:
    """The parts, and the test whose own statement failed: many tests have the same assertions."""
    failure, fifth = resolved(failure), version == 5
    sieve = Sieve(failure, own, asserters=not fifth, libraries=version > 7)
    link = origin(failure, sieve)
    whole = with_group_calls(failure, link)
    if not sieve.names(link.frames) and sieve.calls_library(whole.frames):
        link = whole  # a library has collected it in an exception group
    names = sieve.names(link.frames)
    found = Parts(link.kind, _type(link.type))
    if link.kind == "oracle":
        return dataclasses.replace(found, place=_stated(link.about) or template(link.message)), ""
    if link.kind == "leak":
        return dataclasses.replace(
            found, place=place((names or link.frames)[-1]), detail=link.about
        ), ""
    if _at_a_limit(link):
        return dataclasses.replace(found, place=f"recursion in {_entry(names)}"), ""
    if link.kind in ("hang", "memory"):
        call = _endless(link, sieve) if link.kind == "hang" and not fifth else None
        return dataclasses.replace(found, place=place(call) if call else _busiest(names)), ""
    caller = None if fifth else _reader(failure, sieve)
    if caller is not None:
        again = f"again {shape(caller.statement).text}".rstrip()
        found = dataclasses.replace(found, type=_type(failure.type), detail=again)
        return dataclasses.replace(found, place=place(caller)), ""
    if version > 6 and (file := _uncompiled(link)):
        return dataclasses.replace(found, place=file), ""
    if not names:  # the member of a group may never have been raised
        raisers = sieve.names(whole.frames) if sieve.knows_code else []
        there = place(raisers[-1]) if raisers else "-"
        return dataclasses.replace(found, place=there, detail=template(link.message)), ""
    found = _of_statement(found, link, names, sieve, version)
    if sieve.calls_library(link.frames):  # different mistakes often call a library alike
        found = dataclasses.replace(found, place=place(names[-1]))
    return found, test_of(names[-1])


def _uncompiled(link: Failure) -> str:
    """The module whose file does not compile; empty for other failures, and for a text that the
    subject compiles: that may be an input."""
    found = _NOT_COMPILED.search(link.message) if link.type in SYNTAX else None
    calls = [it for it in link.frames if "importlib" not in it.file]
    loaders = any("_pytest/assertion" in it.file or "runpy" in it.file for it in calls[-3:])
    if not found or (calls and "import" not in calls[-1].source and not loaders):
        return ""
    package = re.search(r"(?:from|import) ([\w.]+)", calls[-1].source) if calls else None
    return package[1] if package and found[1] == "__init__" else found[1]


def _of_statement(
    found: Parts, link: Failure, names: Sequence[Frame], sieve: Sieve, version: int
) -> Parts:
    """What failed names a crash better than where: functions are renamed, split and joined.

    A function counts where the statement is not known, or such as many functions have it.
    """
    function = place(names[-1])
    module = function.partition(".")[0]
    # The innermost one of ours, also if it is a comprehension: there the statement is.
    ours = [step for step in sieve.steps(link.frames) if sieve.ours(step.frame)]
    inner = next(step.frame for step in reversed(ours) if step.dropped not in (RAISER, ASSERTER))
    statement = inner.statement
    library = link.type == "AssertionError" and sieve.foreign_end(link.frames)
    if library or any(step.dropped == ASSERTER for step in ours):
        return dataclasses.replace(found, place=function, detail=surroundings(statement).text)
    if raises(statement) or ours[-1].dropped == RAISER:
        told = _told(link.message, statement)
        return dataclasses.replace(
            found, place=module if told else function, detail=f"raise {told}".rstrip()
        )
    unknown = _UNKNOWN_NAME.match(link.message) if link.type == "NameError" else None
    if unknown:
        return dataclasses.replace(found, place=module, detail=unknown[1])
    if version > 6 and (refused := _NOT_SET.match(link.message)):
        # Few statements of a module fail so, and these are soon moved into a helper.
        return dataclasses.replace(found, place=module, detail=refused[0])
    statement = first_choice(statement) if version > 6 else statement
    what = shape(statement)
    if what.is_telling:
        # Which of several look-ups in a row has failed, only marks tell.
        text = re.sub(r"(\[_\])+$", "[_]", what.text) if version > 6 and what.names else what.text
        return dataclasses.replace(found, place=module, detail=text)
    around = surroundings(operand(inner.source, statement) if version > 6 else inner.source)
    detail = f"{what.text} in {around.text}" if around.text not in ("", what.text) else what.text
    return dataclasses.replace(found, place=module if around.names else function, detail=detail)


def before_values(message: str) -> str:
    """The beginning of a message's first line, up to the first value in it: what it always says.

    >>> before_values("Expected a name, got 'x' at 3"), before_values("not at 3")
    ('Expected a name, got ', 'not at ')
    """
    found = _TEMPLATE.match(message.partition("\n")[0])
    return found[0] if found else ""


def template(message: str) -> str:
    """What a message always says, without case, spacing and the punctuation around it."""
    return " ".join(before_values(message).split()).strip(_EDGES).lower()


def _stated(about: str) -> str:
    """The first line of what an oracle says it is about, whole: digits and quotes are meant."""
    return " ".join(about.partition("\n")[0].split()).strip(_EDGES).lower()


def _told(message: str, statement: str) -> str:
    """The first words of a raised message that are the program's own.

    They stand in the statement, if all of it does; else what a message begins with may be an input.
    """
    words = template(literal(statement)).split()
    if not words:
        words = template(message).split()
        words = words if len(words) > 1 else []
    return " ".join(words[:MAX_WORDS]).strip(_EDGES)


def _reader(failure: Failure, sieve: Sieve) -> Frame | None:
    """The call of a check that met an error which it documents, where it expects none; None: none.

    It had the subject read what the subject wrote: whatever is wrong there, the writer is.
    """
    checks = itertools.takewhile(lambda frame: not sieve.ours(frame), failure.frames)
    return next((frame for frame in checks if frame.knows), None)


def _endless(link: Failure, sieve: Sieve) -> Frame | None:
    """The call that a hang is in, as the watch saw it. None: nobody looked, or it is a recursion,
    whose functions inputs mix as they like."""
    _, said, function = link.message.rpartition(ENDLESS_IN)
    in_loop = function.startswith(("selectors.", "asyncio."))
    if in_loop and any(map(is_event_loop, link.frames)):
        return next(reversed(sieve.names(link.frames)), None)  # the coroutine that does not end
    name = function.rpartition(".")[2]
    inner = [at for at, frame in enumerate(link.frames) if said and bare(frame) == name]
    names = sieve.names(link.frames[: inner[-1] + 1]) if inner else []
    places = list(map(place, names))
    return names[-1] if names and places.count(places[-1]) == 1 else None


def _busiest(names: Sequence[Frame]) -> str:
    """The module that most of the stack is in, the inner of two.

    What is just done when time or memory has run out is luck.
    """
    modules = [place(frame).partition(".")[0] for frame in names]
    counts = collections.Counter(modules)
    often = max(counts.values(), default=0)
    inner = [module for module in modules if counts[module] == often]
    return inner[-1 if often > 1 else 0] if inner else "-"


def _at_a_limit(link: Failure) -> bool:
    """Whether the depth of the stack is the failure, so that its innermost frames are luck."""
    if link.type == "RecursionError":
        return True
    return link.kind in ("memory", "death") and len(link.frames) >= _DEEP_STACK


def _entry(names: Sequence[Frame]) -> str:
    """The module of the first function on the way in that is called again and again.

    Inputs mix the functions of a recursion as they like: they are one missing limit.
    """
    counts = collections.Counter(map(place, names))
    often = max(counts.values(), default=0)
    first = next((frame for frame in names if 4 * counts[place(frame)] >= often), None)
    return place(first).partition(".")[0] if first else "-"


def crash_id(target: str, package: str, fingerprint: str) -> str:
    """`crash-` and twelve hex digits: the same on every machine for the same three texts."""
    text = json.dumps([target, package, fingerprint])  # unambiguous, whatever is in the parts
    return f"crash-{hashlib.sha256(text.encode()).hexdigest()[:12]}"


def where(failure: Failure, own: tuple[str, ...]) -> Frame | None:
    """The call of the subject's that a person should look at; None: none is known."""
    sieve = Sieve(failure, own)
    failure = _shown(failure, sieve)
    names = sieve.names(failure.frames)
    if failure.kind == "hang":
        return _endless(failure, sieve) or next(iter(names), None)  # the way into a hang stays
    return names[-1] if names else None


def blamed(failure: Failure, own: tuple[str, ...]) -> Frame | None:
    """The call that is shown as the place of a bug; None also where the subject is a program of its
    own, and the farm's code only noticed."""
    call = where(failure, own)
    if call and failure.kind == "oracle" and not own and call.module.startswith(OURS):
        return None
    return call


def _shown(failure: Failure, sieve: Sieve) -> Failure:
    """Return the error to show: the failure itself, or for a group the cause that names it."""
    if not failure.members:
        return failure
    first = origin(failure, sieve)
    inside = list(causes(failure))
    named = (it for it in inside if any(link is first for link in links(it)))
    cause = next(named, inside[0])
    return cause if sieve.names(cause.frames) else with_group_calls(failure, cause)


def title(failure: Failure, own: tuple[str, ...]) -> str:
    """Title of one line, as a person would write it: what, where, the message's first characters.

    >>> title(Failure("death", "SIGSEGV", frames=(Frame("native", "load", 3),)), ("native",))
    'SIGSEGV in native.load'
    """
    call = blamed(failure, own)
    failure = _shown(failure, Sieve(failure, own))
    message = failure.message
    if failure.kind == "hang":
        message = message.partition(ENDLESS_IN)[0]
    there = f" in {qualified_place(call)}" if call else ""
    if failure.kind == "oracle" and not _begins_with_key(failure):
        summary = _plain(message.partition("\n")[0], also="")
        return _shortened(summary, 2 * TITLE_MESSAGE) + there
    if failure.kind == "oracle":
        head = f"{failure.about}{there}"
        message = message.removeprefix(failure.about).removeprefix(":")
        message = "" if message.startswith(_VALUES) else message.lstrip()
    elif failure.kind == "leak":
        head = f"leak of {failure.about}{there}"
    elif failure.kind == "hang":
        head = f"hang{there}"
    else:
        head = f"{_type(failure.type)}{there}"
    first = message.strip().partition("\n")[0]
    head, message = _plain(head, also=""), _plain(first[: 2 * TITLE_MESSAGE], also="")
    return f"{head}: {_shortened(message, TITLE_MESSAGE)}" if message else head


def _begins_with_key(failure: Failure) -> bool:
    """Return whether a violation has no wording apart from its key."""
    rest = failure.message.removeprefix(failure.about)
    return rest[:1] in ("", ":", "\n") or not failure.message


def _shortened(text: str, length: int) -> str:
    return text if len(text) <= length else f"{text[: length - 1]}…"


def _type(name: str) -> str:
    name = _RENAMED.get(name, name.replace(".<locals>", ""))
    return name.rpartition(".")[2] if name.startswith(OURS) else name.removeprefix("__main__.")


def _plain(text: str, also: str = "|") -> str:
    """The text on one line: what is not printable, and `also`, is escaped."""
    return "".join(
        letter if letter.isprintable() and letter not in also else _escaped(letter)
        for letter in text
    )


def _escaped(letter: str) -> str:
    return "\\x7c" if letter == "|" else letter.encode("unicode_escape").decode("ascii")
