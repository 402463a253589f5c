"""Writes the script for a stream on which the parser of a shipped library fails."""

from __future__ import annotations

import dataclasses
import importlib
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.library_helpers import with_helpers
from fuzzfarm.targets.resp.checks import rules, validity
from fuzzfarm.targets.resp.checks.parse import MAX_ERROR_TEXT
from fuzzfarm.targets.resp.checks.representation import body_of
from fuzzfarm.targets.resp.checks.specification import ERRORS, Message
from fuzzfarm.targets.resp.explaining import classes, judging, value_sources, wording
from fuzzfarm.targets.resp.explaining.value_sources import USUAL
from fuzzfarm.targets.resp.explaining.wording import Finding
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.resp.subjects import offline
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Owed, Rejects, Returns
from fuzzfarm.targets.toolkit.scripts import Setting, block

MOST_BYTES: Final = 128 * 1024
"""The size of a chunk that is sure to fit into the buffer of a socket pair."""
MOST_DIRECT: Final = 4
"""The number of values up to which a session calls hiredis directly."""
REDIS_PY: Final = Setting(["import redis"], rejecting="contextlib.suppress(redis.RedisError)")
_PARSERS: Final = {
    "redis-py": "_RESP2Parser",
    "redis-py-resp3": "_RESP3Parser",
    "redis-py-async": "_AsyncRESP2Parser",
    "redis-py-async-resp3": "_AsyncRESP3Parser",
    "redis-py-hiredis": "_HiredisParser",
    "redis-py-hiredis-async": "_AsyncHiredisParser",
}


class Library(NamedTuple):
    """The way to call one parser of a library."""

    function: str
    imports: Sequence[str]
    rejection: str
    """The class of the documented errors."""
    helper: Callable[..., object]
    """The function that returns the first `count` values for some chunks."""
    call: str
    """The template of a call of that function."""
    is_hiredis: bool = False


_HIREDIS: Final = Library(
    "hiredis.Reader",
    ["import hiredis"],
    "hiredis.ProtocolError",
    offline.hiredis_replies,
    "hiredis_replies({})",
    is_hiredis=True,
)
_FAKEREDIS: Final = Library(
    "fakeredis.FakeSocket.sendall",
    ["from fakeredis._helpers import SimpleError"],
    "SimpleError",
    offline.read_commands,
    "read_commands({})",
)


def library_of(subject: Implementation, *, has_push: bool = False) -> Library | None:
    """Return the library of a subject, or None if its parser has no short form."""
    if subject.name == "hiredis":
        return _HIREDIS
    if subject.name == "fakeredis":
        return _FAKEREDIS if subject.resumes else None  # older releases have another parser
    if subject.name not in _PARSERS:
        return None
    name = _PARSERS[subject.name]
    parser = parser_class(name)
    dotted = f"{parser.__module__}.{parser.__name__}"
    arguments = f"{dotted}, {{}}"
    if has_push and subject.resp3:
        arguments += ", push_request=True"
    library = Library(
        f"{dotted}.read_response",
        ["import redis"],
        "redis.RedisError",
        offline.read_replies,
        f"read_replies({arguments})",
        is_hiredis="Hiredis" in name,
    )
    if not name.startswith("_Async"):
        return library
    call = f"asyncio.run(await_replies({arguments}))"
    return library._replace(helper=offline.await_replies, call=call)


def parser_class(name: str) -> type:
    """Return the parser of the installed redis-py that has this name since release 5.0."""
    try:
        module = importlib.import_module("redis._parsers")
    except ModuleNotFoundError:
        package = "redis.asyncio" if "Async" in name else "redis"
        module = importlib.import_module(f"{package}.connection")
        name = "HiredisParser" if "Hiredis" in name else "PythonParser"
    found: type = getattr(module, name)
    return found


class LibraryScripts:
    """The writer of scripts for one parser of a library."""

    def __init__(self, subject: Implementation, library: Library) -> None:
        """Take the mode of the subject that has failed."""
        self._subject = subject
        self._library = library
        self.function = library.function
        self.uses_socket = library.helper is offline.read_replies

    def setting(self) -> Setting:
        """Return the imports, the helper and the documented errors."""
        library = self._library
        setting = Setting(library.imports, rejecting=f"contextlib.suppress({library.rejection})")
        return with_helpers(setting, library.helper)

    def reading(self, arguments: str, count: int | str) -> str:
        """Return an expression that reads chunks, which are given as source code."""
        if count != 1:
            arguments += f", count={count}"
        return self._library.call.format(arguments)

    def buffers(self, _chunks: Sequence[bytes]) -> list[bytes]:
        """Return no buffers, because every library keeps a state."""
        return []

    def for_stream(self, chunks: Sequence[bytes], error: BaseException) -> Finding:
        """Return the finding for chunks that cause an error."""
        subject = self._subject
        setting = self.setting()
        rejection = self._library.rejection
        frames = validity.frames_for(subject, b"".join(chunks))
        is_whole = [frame.is_complete and classes.is_valid_for(subject, frame) for frame in frames]
        count = is_whole.index(False) if False in is_whole else len(frames)
        pieces = (
            chunk[at : at + MOST_BYTES]
            for chunk in chunks
            for at in range(0, len(chunk), MOST_BYTES)
        )
        arguments = ", ".join(map(literal, pieces))
        call = self.reading(arguments, min(count + 1, len(frames)))
        if not isinstance(error, Violation):
            is_valid = classes.of_frames(subject, frames) is not InputClass.MALFORMED
            script = writing.script(setting, call, Answers(error, may_reject=True))
            return Finding(f"a value, or {rejection}" if is_valid else rejection, script)
        if error.broken is rules.ERROR_TEXTS:
            is_short = f"len(str(error)) <= {MAX_ERROR_TEXT}"
            assertion = f'assert {is_short} and not {{"\\r", "\\n"}} & set(str(error))'
            test = [block("try:", call), block(f"except {rejection} as error:", assertion)]
            return Finding("an error message of one short line", setting.script([call], test))
        if count == len(frames):
            return self._for_values(chunks, arguments, frames)
        if classes.is_valid_for(subject, frames[count]):
            script = writing.script(setting, {"replies": call}, Holds(f"len(replies) == {count}"))
            return Finding(wording.no_value(count, waits=True, may_reject=False), script)
        owed: Owed = Rejects()
        if judging.has_negative_length(frames[count]):  # that may pass for a null
            owed = Holds(f'"None" in repr({call})', may_reject=True)
        shown = self._direct(chunks, count + 1)
        return Finding("a protocol error", writing.script(setting, call, owed, shown))

    def _for_values(
        self, chunks: Sequence[bytes], arguments: str, frames: list[Message]
    ) -> Finding:
        """Return the finding for valid frames. One more value is requested, which must not come."""
        setting = self.setting()
        count = len(frames)
        given = len(self._subject.read(chunks).frames)
        wanted = count + 1 if given > count else count
        call = self.reading(arguments, wanted)
        shown = self._direct(chunks, wanted)
        converters = {**USUAL, "(": bytes} if self._library.is_hiredis else USUAL
        try:
            values = [value_sources.value_of(frame.nodes[0], converters) for frame in frames]
        except value_sources.NotPlainError:
            holds = Holds(" and ".join([f"len(replies) == {count}", *_error_texts(frames)]))
            script = writing.script(setting, {"replies": call}, holds, shown)
            return Finding(wording.described(frames), script)
        shown_call = call
        is_big = count == 1 and [node.form for node in frames[0].nodes] == ["("]
        if is_big:  # any spelling will do
            values = [int(frames[0].nodes[0].data)]
            call = f"[int(reply) for reply in {call}]"
        may_reject = any(validity.may_reject(self._subject, frame) for frame in frames)
        owed = Returns((values,), may_reject=may_reject)
        if shown and count == given == 1 and not is_big:
            *feeding, call = shown
            setting = setting.extended(statements=feeding)
            shown = [call]
            owed = dataclasses.replace(owed, values=tuple(values))
        expected = wording.values([*map(literal, values)])
        if may_reject:
            expected += ", or a protocol error"
        return Finding(expected, writing.script(setting, call, owed, shown or [shown_call]))

    def _direct(self, chunks: Sequence[bytes], count: int) -> list[str]:
        """Return the statements that call hiredis without the helper, if they are few."""
        if self._library is not _HIREDIS or len(chunks) > 1 or count > MOST_DIRECT:
            return []
        feeding = ["reader = hiredis.Reader()", f"reader.feed({literal(chunks[0])})"]
        return [*feeding, *["reader.gets()"] * count]


def _error_texts(frames: list[Message]) -> Iterator[str]:
    """Yield the conditions that the text of each error reply is in the values."""
    for node in (node for frame in frames for node in frame.nodes if node.form in ERRORS):
        if (text := body_of(node)).isalnum():
            yield f'{literal(text.decode())} in " ".join(map(str, replies))'
