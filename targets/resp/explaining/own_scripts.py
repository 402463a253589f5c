"""Writes the script for a stream on which a parser fails."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.reader_code import StreamCode
from fuzzfarm.targets.kit.reader_scripts import ReaderScripts
from fuzzfarm.targets.kit.value_code import class_name, part_sources, source_of
from fuzzfarm.targets.resp.checks import demands, rules
from fuzzfarm.targets.resp.checks.demands import VALID, Demand, FrameDemand, MeetsDemands
from fuzzfarm.targets.resp.checks.representation import as_bytes, body_of, holds, is_text, leaves
from fuzzfarm.targets.resp.checks.roundtrip import LookAlikes
from fuzzfarm.targets.resp.checks.signatures import HasClasses
from fuzzfarm.targets.resp.checks.specification import AGGREGATES, ERRORS, NULLS, Message, Node
from fuzzfarm.targets.resp.checks.values import most_scalars
from fuzzfarm.targets.resp.explaining import value_sources, wording
from fuzzfarm.targets.resp.explaining.edits import Stream, scalar
from fuzzfarm.targets.resp.explaining.wording import Finding
from fuzzfarm.targets.resp.inputs.samples import ONE_ELEMENT, SAMPLES
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.resp.subjects.code import SAMPLE
from fuzzfarm.targets.toolkit.contracts import ACCEPTS_VALID_INPUT
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Different, Holds
from fuzzfarm.targets.toolkit.same_failure import can_repeat
from fuzzfarm.targets.toolkit.scripts import Script
from fuzzfarm.targets.toolkit.values import parts, scalars

MOST_CONDITIONS: Final = 3
MOST_NODES: Final = 8
_MARKERS: Final = {**dict.fromkeys("+$", b"marker"), **dict.fromkeys(":(", b"4711"), ",": b"47.25"}
"""For each type, data that shows where a parser puts a scalar."""
_DATA_IN: Final = """\
def data_in(value):
    if isinstance(value, (bytes, bytearray, memoryview, str, numbers.Number)):
        return [value]
    parts = [*value.items()] if isinstance(value, dict) else value
    if not isinstance(parts, (list, tuple, set, frozenset)):
        names = [*getattr(value, "__dict__", ()), *getattr(value, "__slots__", ())]
        parts = [getattr(value, name, ()) for name in ("args", *names) if name[-1] != "_"]
    return [item for part in parts for item in data_in(part)]"""
_VALUES_OR_ERROR: Final = """\
def values_or_error():
    try:
        return {call}
    except {kind} as error:
        return [error]"""


class OwnScripts:
    """The writer of scripts for one parser."""

    def __init__(self, subject: Implementation) -> None:
        self._subject = subject
        self._writer = ReaderScripts(subject.reader, SAMPLE)
        self._writer.definitions.append(_DATA_IN)
        self.function = self._writer.function
        self.setting = self._writer.setting
        self.buffers = self._writer.buffers
        self.reading = self._writer.code.values_from

    def for_look_alikes(self, pair: LookAlikes) -> Script:
        """Return the script for two frames that give the same value."""
        writer = self._writer
        # The parser's own classes may have no `__eq__`.
        form = "{}" if self._subject.style.is_plain else "pickle.dumps({})"
        frames = {"first": pair.first, "second": pair.second}
        calls = {name: form.format(writer.code.values([data], 1)) for name, data in frames.items()}
        shown = [*writer.session([pair.first], 1), *writer.session([pair.second], 1)]
        return writer.script(calls, Different(), shown)

    def for_stream(self, chunks: Sequence[bytes], error: BaseException) -> Finding:
        """Return the finding for chunks that cause an error."""
        subject = self._subject
        writer = self._writer
        rule = error.broken if isinstance(error, Violation) else None
        owed = error.owed if isinstance(error, Violation) else None
        if isinstance(owed, HasClasses):
            return Finding(owed.words, self._for_classes(chunks, owed))
        if not isinstance(owed, MeetsDemands):  # an accident states no outcome
            owed = MeetsDemands.of(
                demands.frames(b"".join(chunks), subject.features, subject.style)
            )
        frames = [*owed.frames]
        count = _count_of_valid(frames)
        may_reject = owed.may_reject and rule is not ACCEPTS_VALID_INPUT
        if not isinstance(error, Violation):
            is_cut = count < len(frames) and isinstance(writer.code, StreamCode)
            if may_reject or is_cut or not can_repeat(error):
                script = writer.answering(chunks, Answers(error, may_reject=may_reject or is_cut))
                return Finding(wording.no_accident(may_reject=may_reject), script)
        if count == len(frames) or (isinstance(error, Violation) and error.facts is not None):
            return self._for_values(chunks, frames[:count], error, may_reject=may_reject)
        last = frames[count]
        if last.demand is Demand.REJECT or rule is rules.FAILS_FAST:
            return Finding("an error, without a wait for more bytes", writer.rejecting(chunks))
        is_free = last.demand in (Demand.NO_DATA, Demand.NOTHING)
        if rule is rules.BYTES_USED and is_free and (within := writer.staying_within(chunks)):
            return Finding("an error, or a count of bytes that the buffer has", within)
        if last.demand is Demand.NO_DATA and last.message.is_complete:
            return self._for_negative_length(chunks, last.message, count)
        if last.demand is Demand.NOTHING and count:  # the failure is in an earlier frame
            return self._for_values(chunks, frames[:count], error, may_reject=True)
        script = writer.withholding(chunks, count, may_reject=may_reject)
        is_incomplete = last.rule is rules.WAITS
        return Finding(wording.no_value(count, waits=is_incomplete, may_reject=may_reject), script)

    def _for_values(
        self,
        chunks: Sequence[bytes],
        frames: list[FrameDemand],
        error: BaseException,
        *,
        may_reject: bool,
    ) -> Finding:
        messages = [frame.message for frame in frames]
        try:
            values = [
                literal(value_sources.own_value(self._subject, message.nodes[0], message.nodes))
                for message in messages
            ]
        except value_sources.NotPlainError:
            return self._for_data(chunks, messages, error, may_reject=may_reject)
        used = len(messages[0].data) if len(messages) == 1 else None
        script = self._writer.returning(chunks, values, used=used, may_reject=may_reject)
        return Finding(wording.values(values, used), script)

    def _for_data(
        self,
        chunks: Sequence[bytes],
        messages: list[Message],
        error: BaseException,
        *,
        may_reject: bool,
    ) -> Finding:
        """Return the finding for values in the parser's own classes, which have no literal."""
        wrong = None
        if isinstance(error, Violation) and isinstance(error.facts, Node):
            wrong = error.facts
        nodes = [node for message in messages for node in message.nodes]
        if wrong is not None:
            nodes = [wrong]
        stream = Stream(messages)
        places = (self._is_in_place(stream, node) for node in nodes[:MOST_NODES])
        conditions = [*filter(None, places)][:MOST_CONDITIONS]
        if wrong is not None and (order := self._is_in_order(stream, wrong)):
            conditions = [order]
        elif not conditions and (wrong is not None or nodes[0].form in ERRORS):
            conditions = [*filter(None, map(self._has_data, nodes[:1]))]
        expected = wording.described(messages)
        if nodes[0].form in self._subject.style.raised and conditions and len(messages) == 1:
            return Finding(expected, self._for_raised(chunks, nodes[0], Holds(conditions[0])))
        if wrong is not None and not conditions:
            conditions = [*self._has_structure(messages, wrong)]
        most = most_scalars(stream.nodes, self._subject.style)
        has_surplus = most is not None and len(scalars(self._values([stream.data]))) > most
        if has_surplus and wrong is None:
            conditions = [f"len(data_in(values[:{len(messages)}])) <= {most}"]
        count = len(messages)
        is_first = wrong is not None and count == 1
        owed = _counted(count, conditions, may_reject=may_reject)
        script = self._writer.asserting(chunks, owed, count, is_about_first=is_first)
        if wrong is None and len(chunks) == 1:  # a next frame in the test reveals a wrong end
            owed = _counted(count + 1, conditions, may_reject=may_reject)
            longer = self._writer.asserting([chunks[0] + SAMPLE.second], owed, count + 1)
            script = dataclasses.replace(script, test=longer.test)
        return Finding(expected, script)

    def _for_raised(self, chunks: Sequence[bytes], node: Node, owed: Holds) -> Script:
        """Return the script for an error reply, which the parser raises as it does the sample."""
        writer = self._writer
        raised = self._subject.read([SAMPLES[node.form].frame]).raised
        kind = class_name(type(raised), writer.code.imports) if raised is not None else "()"
        writer.definitions.append(
            _VALUES_OR_ERROR.format(call=writer.code.values(chunks, 1), kind=kind)
        )
        return writer.script({"values": "values_or_error()"}, owed, writer.session(chunks, 1))

    def _is_in_place(self, stream: Stream, node: Node) -> str:
        """Return the condition that a scalar is where the parser puts other data of its type."""
        own = next((other for other in stream.nodes if _is_among(node, [other])), None)
        if own is None or node.form not in _MARKERS or node.data in self._subject.style.constants:
            return ""
        marker = _MARKERS[node.form]
        values = [*self._values([stream.replacing(own, scalar(node.form, marker))])]
        converters = (bytes, bytes.decode, value_sources.USUAL[node.form])
        for convert in converters if is_text(node.data) else converters[:1]:
            if source := source_of(convert(marker), values, "values"):
                return f"{source} == {literal(convert(node.data))}"
        return ""

    def _is_in_order(self, stream: Stream, wrong: Node) -> str:
        """Return the condition on the order of the data, if the wrong scalar is only misplaced."""
        found = leaves(self._values([stream.data]))
        style = self._subject.style
        simple = [node for node in stream.nodes if node.form not in AGGREGATES | NULLS]
        held = [[leaf for leaf in found if holds(leaf, node, style)][:1] for node in simple]
        wanted = [leaf for leaves_of_node in held for leaf in leaves_of_node]
        if not (_is_among(wrong, simple) and all(held)):
            return ""
        if [leaf for leaf in found if leaf in wanted] == wanted:
            return ""
        source = literal(wanted)
        return f"[item for item in data_in(values) if item in {source}] == {source}"

    def _has_data(self, node: Node) -> str:
        """Return the condition that `values` holds the data of a scalar, in any usual class."""
        body = body_of(node)
        if node.form in AGGREGATES or node.form in NULLS:
            return ""
        if node.form in ERRORS:
            text = body.decode("latin-1")
            is_quotable = body and body.isascii() and repr(text)[1:-1] == text
            has_repr = " at 0x" not in repr(self._values([SAMPLES[node.form].frame]))
            shown = "repr(values)" if has_repr else "repr(data_in(values))"
            return f"{literal(text)} in {shown}" if is_quotable else ""
        if node.form == "+" and body.strip() in self._subject.style.constants:
            return ""
        forms: list[object] = [body, node.data]
        forms += [text.decode() for text in (body, node.data) if is_text(text)]
        if node.form in ":(,#":
            forms.insert(0, value_sources.USUAL[node.form](body))
        if not is_text(body):
            if not (self._subject.style.keeps_bytes and node.form == "$"):
                return ""
            forms += (body.decode("latin-1"), body.decode("utf-8", "surrogateescape"))
        # The sample shows the class, which a fix keeps.
        usual = {type(leaf) for leaf in leaves(self._values([SAMPLES[node.form].frame]))}
        likely = [form for form in dict.fromkeys(forms) if type(form) in usual]
        if not likely and node.form in ":(,":  # such as a Decimal
            return f"{literal(body.decode())} in map(str, data_in(values))"
        likely = likely or [*dict.fromkeys(forms)]
        if len(likely) == 1:
            return f"{literal(likely[0])} in data_in(values)"
        return f"any(item in {literal(tuple(likely))} for item in data_in(values))"

    def _has_structure(self, messages: list[Message], wrong: Node) -> Iterator[str]:
        """Yield the conditions for a null or an aggregate that a parser has got wrong."""
        index = next(at for at, message in enumerate(messages) if _is_among(wrong, message.nodes))
        values = self._values([b"".join(message.data for message in messages)])
        if index >= len(values):
            return
        node = messages[index].nodes[0]
        value = values[index]
        source = f"values[{index}]"
        while layout := self._subject.style.layouts.get((node.form, node.depth > 0)):
            path, has_pairs = layout
            for step in path:
                if step >= len(parts(value)):
                    yield f"type({source}).__name__ != {literal(type(value).__name__)}"
                    return
                value, source = _part(value, source, step)
            if _is_among(wrong, [node]):
                count = len(node.children)
                if has_pairs is not False:  # a list of pairs, or a mapping
                    count //= 2
                yield f"len({source}) == {count}"
                return
            step = next(at for at, child in enumerate(node.children) if _contains(child, wrong))
            if has_pairs or step >= len(parts(value)):
                return
            node = node.children[step]
            value, source = _part(value, source, step)
        if _is_among(wrong, [node]) and (usual := self._subject.style.null_classes.get(node.form)):
            yield f"type({source}).__name__ == {literal(usual.__name__)}"

    def _for_negative_length(self, chunks: Sequence[bytes], frame: Message, count: int) -> Finding:
        found = leaves(self._values(chunks)[count : count + 1])
        own = {*self._subject.style.tags, b"", *(node.data for node in frame.nodes)}
        surplus = [leaf for leaf in found if as_bytes(leaf) not in own]
        value = f"data_in(values[{count}:{count + 1}])"
        is_alone = len(frame.nodes) == frame.nodes[-1].depth + 1
        if not surplus:
            assertion = f"len({value}) < {len(found)}"
        elif self._subject.style.is_plain and is_alone:
            assertion = f"not any({value})"
        else:
            assertion = f"{literal(surplus[0])} not in {value}"
        script = self._writer.asserting(
            chunks, Holds(assertion, may_reject=True), count + 1, is_about_first=not count
        )
        return Finding("an error, or no data for the negative length", script)

    def _for_classes(self, chunks: Sequence[bytes], owed: HasClasses) -> Script:
        """Return the script for a sample that has other classes than the declared ones."""
        frame = owed.sample
        outer, _, inner = owed.classes.partition(" with ")[0].partition(" of ")
        node = frame.nodes[0]
        value = self._values(chunks)[0]
        source = "values[0]"
        layout = self._subject.style.layouts.get(("*", False))
        if frame.data.startswith(ONE_ELEMENT) and layout:
            node = node.children[0]
            path, _ = layout
            for step in (*path, 0):
                value, source = _part(value, source, step)
        conditions = {
            "None": f"{source} is None",
            "exception": f"isinstance({source}, BaseException)",
            "object": f'type({source}).__module__ != "builtins"',
        }
        needed = [conditions.get(outer, f"type({source}) is {outer}")]
        if inner in ("bytes", "str", "int", "float", "bool"):
            needed.append(f"{inner} in map(type, data_in({source}))")
        if node.form == "|":
            prefix = "FIRST"  # the first key of the sample's attribute
        else:
            prefix = node.data.removesuffix(body_of(node))[:-1].decode()
        if prefix:
            word = "in" if " with " in owed.classes else "not in"
            needed.append(f"{literal(prefix)} {word} str(data_in({source}))")
        return self._writer.asserting(chunks, Holds(" and ".join(needed)), 1)

    def _values(self, chunks: Sequence[bytes]) -> tuple[object, ...]:
        try:
            return self._subject.reader(chunks).values
        except Exception:  # another bug of the parser must not hide this one
            return ()


def _counted(count: int, conditions: Sequence[str], *, may_reject: bool) -> Holds:
    return Holds(" and ".join([f"len(values) == {count}", *conditions]), may_reject=may_reject)


def _count_of_valid(frames: Sequence[FrameDemand]) -> int:
    """Return the number of valid frames with which a stream begins."""
    for index, frame in enumerate(frames):
        if frame.demand not in VALID:
            return index
    return len(frames)


def _part(value: object, source: str, index: int) -> tuple[object, str]:
    """Return a part of a value, and the expression that reads it."""
    return parts(value)[index], part_sources(value, source)[index]


def _is_among(node: Node, nodes: Sequence[Node]) -> bool:
    """Return whether a node is among others, which may come from another reading of the stream."""
    return any(other.start == node.start and other.form == node.form for other in nodes)


def _contains(node: Node, wrong: Node) -> bool:
    return _is_among(wrong, [node]) or any(_contains(child, wrong) for child in node.children)
