"""Writes the script for a stream on which the parser of a shipped library fails."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.reader_scripts import is_repeatable
from fuzzfarm.targets.resp.checks import rules, validity
from fuzzfarm.targets.resp.checks.parse import MAX_ERROR_TEXT
from fuzzfarm.targets.resp.checks.representation import body_of
from fuzzfarm.targets.resp.checks.specification import ERRORS, Message
from fuzzfarm.targets.resp.explaining import classes, judging, value_sources, wording
from fuzzfarm.targets.resp.explaining.libraries import Library
from fuzzfarm.targets.resp.explaining.wording import Finding
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.scripts import Script, Setting, Step

MOST_BYTES: Final = 128 * 1024
"""The size of a chunk that is sure to fit into the buffer of a socket pair."""
MOST_DIRECT: Final = 4
"""The number of chunks and of values up to which a session calls hiredis directly."""


class LibraryScripts:
    """The writer of scripts for one parser of a library."""

    def __init__(self, subject: Implementation, library: Library) -> None:
        """Take the mode of the subject that has failed."""
        self._subject = subject
        self._library = library
        self.function = library.function
        self.uses_socket = library.uses_socket

    def setting(self) -> Setting:
        """Return the imports and the definitions."""
        return Setting(self._library.imports, (), [self._library.definition])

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
        frames = validity.frames_for(self._subject, b"".join(chunks))
        is_whole = [
            frame.is_complete and classes.is_valid_for(self._subject, frame) for frame in frames
        ]
        count = is_whole.index(False) if False in is_whole else len(frames)
        pieces = (
            chunk[at : at + MOST_BYTES]
            for chunk in chunks
            for at in range(0, len(chunk), MOST_BYTES)
        )
        arguments = ", ".join(map(literal, pieces))
        call = self.reading(arguments, min(count + 1, len(frames)))
        if not isinstance(error, Violation):
            return self._for_exception(call, frames, error)
        if error.broken is rules.ERROR_TEXTS:
            return self._for_error_text(call)
        if count == len(frames):
            return self._for_values(chunks, arguments, frames)
        last = frames[count]
        if classes.is_valid_for(self._subject, last):
            assertion = f"len(replies) == {count}" if count else "replies == []"
            script = scripts.asserting(self.setting(), {"replies": call}, assertion)
            return Finding(wording.no_value(count, waits=True, may_reject=False), script)
        test = [f"with pytest.raises({self._library.rejection}):", f"    {call}"]
        if judging.has_negative_length(last):
            test = [
                f"with contextlib.suppress({self._library.rejection}):  # or else a null",
                f'    assert "None" in repr({call})',
            ]
        setting = self.setting()
        setting = dataclasses.replace(setting, imports=(*setting.imports, "import contextlib"))
        script = setting.script([call], test)
        return Finding("a protocol error", self._direct(script, chunks, count + 1))

    def _for_exception(self, call: str, frames: list[Message], error: BaseException) -> Finding:
        rejection = self._library.rejection
        is_valid = classes.of_frames(self._subject, frames) is not InputClass.MALFORMED
        expected = f"a value, or {rejection}" if is_valid else rejection
        if not is_repeatable(error) or rejection == "Exception":
            script = scripts.raising(self.setting(), call, error, may_reject=True)
            return Finding(wording.no_accident(may_reject=True), script)
        test = ["try:", f"    {call}", f"except {rejection}:  # the documented error", "    pass"]
        return Finding(expected, self.setting().script([call], test))

    def _for_error_text(self, call: str) -> Finding:
        test = ["try:", f"    {call}", "except Exception as error:", "    text = str(error)"]
        test += [f'    assert len(text) <= {MAX_ERROR_TEXT} and not {{"\\r", "\\n"}} & set(text)']
        return Finding("an error message of one short line", self.setting().script([call], test))

    def _for_values(
        self, chunks: Sequence[bytes], arguments: str, frames: list[Message]
    ) -> Finding:
        """Return the finding for valid frames. One more value is requested, which must not come."""
        count = len(frames)
        given = self._count(chunks)
        call = self.reading(arguments, count + 1 if given > count else count)
        try:
            converters = self._library.converters
            values = [value_sources.value_of(frame.nodes[0], converters) for frame in frames]
        except value_sources.NotPlainError:
            assertion = " and ".join([f"len(replies) == {count}", *_error_texts(frames)])
            script = scripts.asserting(self.setting(), {"replies": call}, assertion)
            return Finding(wording.described(frames), self._direct(script, chunks, count))
        sources = [*map(literal, values)]
        forms = {node.form for frame in frames for node in frame.nodes}
        assertion = f"replies == {literal(values)}"
        is_big = count == 1 and forms == {"("}
        if is_big:  # any spelling will do
            sources = [str(int(frames[0].nodes[0].data))]
            assertion = f"[int(reply) for reply in replies] == [{sources[0]}]"
        may_reject = any(validity.may_reject(self._subject, frame) for frame in frames)
        script = scripts.asserting(
            self.setting(), {"replies": call}, assertion, may_reject=may_reject
        )
        if self._subject.name == "hiredis" and len(chunks) == count == given == 1 and not is_big:
            test = [*self._feeding(chunks[0]), f"assert reader.gets() == {sources[0]}"]
            script = dataclasses.replace(script, test=test)
        expected = wording.values(sources)
        if may_reject:
            expected += ", or a protocol error"
        return Finding(expected, self._direct(script, chunks, min(max(count, given), count + 1)))

    def _count(self, chunks: Sequence[bytes]) -> int:
        return len(self._subject.read(chunks).frames)

    def _feeding(self, chunk: bytes) -> list[str]:
        return ["reader = hiredis.Reader()", f"reader.feed({literal(chunk)})"]

    def _direct(self, script: Script, chunks: Sequence[bytes], count: int) -> Script:
        """Return a script whose session calls hiredis without the helper function."""
        if self._subject.name != "hiredis" or len(chunks) > 1 or count > MOST_DIRECT:
            return script
        steps = [*self._feeding(chunks[0]), *["reader.gets()"] * count]
        return dataclasses.replace(script, session=[*map(Step, steps)])


def _error_texts(frames: list[Message]) -> Iterator[str]:
    """Yield the conditions that the text of each error reply is in the values."""
    for node in (node for frame in frames for node in frame.nodes if node.form in ERRORS):
        if (text := body_of(node)).isalnum():
            yield f'{literal(text.decode())} in " ".join(map(str, replies))'
