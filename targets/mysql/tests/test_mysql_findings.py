"""A finding of the user's reader, statement-ID parser or classifier is a call with a short test."""

import dataclasses
import enum
import functools
import re

import pytest

from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.workers.demonstrating import stages
from fuzzfarm.targets.kit import acceptance
from fuzzfarm.targets.mysql.checks import packets
from fuzzfarm.targets.mysql.explaining.explainer import EXPLAINER
from fuzzfarm.targets.mysql.inputs import dialog, examples
from fuzzfarm.targets.mysql.inputs.dialog import GROWTH, MAX_PAYLOAD, Padding
from fuzzfarm.targets.mysql.inputs.examples import query, stream
from fuzzfarm.targets.mysql.inputs.framing import NUMBERED, PING, WHOLE
from fuzzfarm.targets.mysql.interface import Flaw
from fuzzfarm.targets.mysql.subjects.code import adapt
from fuzzfarm.targets.tests import findings, own_code
from fuzzfarm.targets.toolkit import contracts
from fuzzfarm.targets.toolkit.explanations import FailedCase, InputClass
from fuzzfarm.targets.toolkit.oracles import Hang

MOST_LINES = 32
NOISY = [b"\x03SELECT a, b FROM users", PING, b"\x16SELECT ?"]
CHUNKED = stream(NOISY, b"")
LONG = dialog.write(WHOLE, [(PING, 0), (b"\x03x", GROWTH.index(Padding(value=65537))), (PING, 0)])


def _exactly(read, size):
    data = b""
    while len(data) < size and (more := read(size - len(data))):
        data += more
    return data


def _packet(read, width=3, limit=MAX_PAYLOAD):
    if len(header := read(4)) < 4:
        return None
    size = int.from_bytes(header[:width], "little")
    if size > limit or len(payload := read(size)) < size:
        raise ConnectionError("bad payload")
    return header[3], payload


def reads(stream):
    return _packet(stream.read)


def reads_as_list(stream):
    return (packet := _packet(stream.read)) and [packet[0], bytearray(packet[1])]


def reads_two_bytes(stream):
    return _packet(stream.read, width=2)


def reads_unchecked(stream):
    header = stream.read(4)
    size = int.from_bytes(header[:3], "little")
    return (header[3], stream.read(size)) if len(header) == 4 else None


def reads_signed(stream):
    return (packet := reads(stream)) and (packet[0] & 0x7F, packet[1])


def reads_past_end(stream):
    if header := stream.read(4):
        return header[3], stream.read(int.from_bytes(header[:3], "little"))
    return None


def reads_limited(stream):
    return _packet(stream.read, limit=99)


def reads_reserving(stream):
    return _packet(lambda size: stream.read(len(bytearray(size))))


def reads_joining(stream):
    number, payload = piece = reads(stream) or (None, b"")
    while len(piece[1]) == MAX_PAYLOAD:
        piece = reads(stream)
        payload += piece[1]
    return None if number is None else (number, payload)


def reads_first_only(stream):
    if (packet := reads(stream)) and packet[0]:
        raise ValueError("out of order")
    return packet


def receives(sock):
    return _packet(functools.partial(_exactly, sock.recv))


def receives_once(sock):
    return _packet(sock.recv)


async def awaits(reader):
    header = await reader.readexactly(4)
    return await reader.readexactly(int.from_bytes(header[:3], "little"))


async def awaits_any(reader):
    header = await reader.readexactly(4)
    return await reader.read(int.from_bytes(header[:3], "little"))


@dataclasses.dataclass
class Frame:
    body: bytes


def parses(data, width=3):
    end = 4 + int.from_bytes(data[:width], "little")
    return None if len(data) < end else (Frame(data[4:end]), end)


def parses_two_bytes(data):
    return parses(data, 2)


def parses_stripped(data):
    return (found := parses(data)) and (Frame(found[0].body.rstrip(b" ")), found[1])


class Feeder:
    def __init__(self):
        self.data = b""

    def feed(self, chunk):
        self.data, found = self.data + chunk, []
        while result := parses(self.data):
            found.append(self.data[: result[1]])
            self.data = self.data[result[1] :]
        return found


class Forgetful(Feeder):
    def feed(self, chunk):
        self.data = b""
        return super().feed(chunk)


def gets_id(payload):
    return int.from_bytes(payload[1:5], "little") if len(payload) >= 5 else None


def gets_id_or_raises(payload):
    if len(payload) < 5 or payload[0] < 0x17:
        raise ValueError("no ID")
    return gets_id(payload)


def gets_signed_id(payload):
    return int.from_bytes(payload[1:5], "little", signed=True) if len(payload) >= 5 else None


def gets_any_id(payload):
    return int.from_bytes(payload[1:5], "little")


def indexes_id(payload):
    return sum(payload[1 + index] << 8 * index for index in range(4))


def gets_record(body):
    return {"id": int.from_bytes(body[:4], "little")} if len(body) >= 4 else None


def gets_short_record(body):
    return {"id": int.from_bytes(body[:4], "little") & 0x7FFFFFFF} if len(body) >= 4 else None


def routes(sql):
    words = re.sub(r"(?s)/\*.*?\*/", " ", sql).upper().split()
    if words[:1] == ["BEGIN"]:
        return "begin"
    return "read" if words[:1] == ["SELECT"] and "UPDATE" not in words else "write"


def guards(sql):
    if (label := routes(sql)) == "write":
        raise ValueError("not allowed")
    return label


def first_word(sql):
    return "read" if sql.upper().split()[:1] == ["SELECT"] else "write"


def denies_few(sql):
    return "write" if re.search("(?i)insert|update|delete", sql) else "read"


def needs_space(sql):
    return "read" if sql.upper().startswith("SELECT ") else "write"


def minds_case(sql):
    return "write" if sql == "begin" else routes(sql)


def trips(sql):
    return routes(sql) if sql.split()[0] else None


class Route(enum.Enum):
    READ = 1
    WRITE = 2


@dataclasses.dataclass(eq=False)
class Verdict:
    label: str


class Router:
    async def route(self, sql: bytes):
        return Route.READ if routes(sql.decode()) == "read" else Route.WRITE


class NaiveRouter:
    async def route(self, sql: bytes):
        return Route.READ if first_word(sql.decode()) == "read" else Route.WRITE


def judges(sql):
    return Verdict(routes(sql))


def judges_naively(sql):
    return Verdict(first_word(sql))


def finding(code, data, declarations=""):
    _, subject = own_code.jobs("mysql", code, declarations)
    run = functools.partial(packets.check, data, subject)
    return findings.demonstrated("mysql", "packets", data, subject, run, [__name__])


def name_of(code):
    return code.__qualname__.partition(".")[0]


def slow(*case):
    return pytest.param(*case, marks=pytest.mark.integration)


LOCKING = query("select  a, b FROM users WHERE b = 7 for\tupdate")
HIGH_ID = stream([PING, b"\x19\x01\x02\x03\xf4"])
CASES = [
    (reads_two_bytes, "", LONG, "a long payload", [reads, reads_as_list]),
    (parses_two_bytes, "", LONG, "a long payload", [parses]),
    (parses_stripped, "", stream([b"\x03SELECT 1 "]), "a certain byte in the payload", [parses]),
    (reads_unchecked, "", stream(NOISY)[:-3], "a truncated packet", [reads, reads_as_list]),
    (
        reads_past_end,
        "",
        stream([], NUMBERED) + b"\1\0\0\0\x0e\1",
        "a truncated packet",
        [reads, reads_as_list],
    ),
    slow(reads_signed, "", stream([PING] * 200), "", [reads, reads_as_list]),
    (receives_once, "", CHUNKED, "a packet that arrives in pieces", [receives]),
    (awaits_any, "", CHUNKED, "a packet that arrives in pieces", [awaits]),
    (Forgetful, "", CHUNKED, "a packet that arrives in pieces", [Feeder]),
    (reads, "max-payload-bytes=99", examples.AROUND_LIMIT[1], "", [reads_limited]),
    (reads_limited, "", stream([b"\x03" + bytes(range(200))]), "a long payload", [reads]),
    (reads, "rejects=first-number", stream([PING], WHOLE + b"\x05"), "", [reads_first_only]),
    (reads_reserving, "bounded-memory", examples.CLAIMS[0], "", [reads, reads_limited]),
    slow(
        reads,
        "joins",
        examples.SPLIT[1],
        "a payload that continues in the next packet",
        [reads_joining],
    ),
    (gets_signed_id, "", HIGH_ID, "an ID of 2**31 or more", [gets_id, gets_id_or_raises]),
    (gets_short_record, "", HIGH_ID, "an ID of 2**31 or more", [gets_record]),
    (gets_any_id, "", stream([b"\x19"]), "a truncated command", [gets_id, gets_id_or_raises]),
    (indexes_id, "", stream([b""]), "a truncated command", [gets_id, gets_id_or_raises]),
    (
        gets_id,
        "rejects=other-command",
        examples.FLAWED[Flaw.OTHER_COMMAND][3],
        "a command without an ID",
        [gets_id_or_raises],
    ),
    (first_word, "locks", LOCKING, "a statement of the kind for-update", [routes, guards]),
    (NaiveRouter.route, "locks", LOCKING, "a statement of the kind for-update", [Router]),
    (judges_naively, "locks", LOCKING, "a statement of the kind for-update", [judges]),
    (
        denies_few,
        "",
        query("drop  table users"),
        "a first word that the classifier does not know",
        [routes, guards],
    ),
    (
        denies_few,
        "",
        query("CALL p()"),
        "a first word that the classifier does not know",
        [routes, guards],
    ),
    (needs_space, "", query("select\n\ta FROM users"), "unusual whitespace", [routes, guards]),
    (
        first_word,
        "ignores=block-comments",
        query("/* a note */ SELECT a FROM users"),
        "a block comment",
        [routes, guards],
    ),
    (
        first_word,
        "distinguishes=begin",
        query("BEGIN"),
        "a statement that begins with BEGIN",
        [routes],
    ),
    (minds_case, "", query("begin"), "a keyword in lower case", [routes, guards]),
    (trips, "", query(" \n"), "a statement of the kind empty", [routes, guards]),
]


@pytest.mark.nightly_cases("reads_signed----")
@pytest.mark.parametrize(
    ("code", "declarations", "data", "needs", "fixes"),
    CASES,
    ids=lambda one: getattr(one, "__qualname__", ""),
)
def test_the_test_fails_until_the_code_is_fixed(code, declarations, data, needs, fixes, request):
    found = finding(code, data, declarations)
    assert found.function == f"{__name__}.{code.__qualname__}"
    assert " and ".join(found.needs) == needs
    source = findings.source_of(found)
    assert findings.own_lines(source) <= MOST_LINES
    assert len(source) < 1500
    assert not findings.passes(source, request)
    for fix in fixes:
        assert findings.passes(findings.source_of(found, (name_of(code), name_of(fix))), request)


def test_a_lock_is_shown_in_its_plain_spelling_with_the_label_and_the_reason():
    found = finding(first_word, LOCKING, "locks")
    assert tuple(found.session[-1]) == ('first_word("SELECT a FROM t FOR UPDATE")', "'read'")
    assert found.expected == "another label than 'read', because the statement locks rows"


def test_a_statement_keeps_only_the_form_that_misleads():
    data = query("/* a note */ select a FROM users WHERE b = 'x'")
    found = finding(first_word, data, "ignores=block-comments")
    assert found.session[-1].code == 'first_word("/* c */SELECT a FROM t")'


def test_a_session_ends_with_the_call_that_misreads_a_length():
    assert finding(reads_two_bytes, LONG).session[-1].outcome == "(0, b'')"


@pytest.mark.parametrize(
    ("code", "attempt"), [(reads, [b"\1\0\0\0\x0e"]), (gets_id, PING), (routes, "SELECT 1")]
)
def test_a_hang_is_written_without_running_it_again(code, attempt):
    subject = own_code.jobs("mysql", code)[1]
    script = EXPLAINER.explain(FailedCase("packets", b"", subject, Hang(), (), attempt)).script
    assert script.is_recorded
    assert "signal.alarm(10)" in script.test


def test_a_finding_states_the_declared_length():
    assert "declared length 65,536" in finding(reads_two_bytes, LONG).expected
    assert (
        "declares 5 bytes, but the stream ends after 3"
        in finding(reads_unchecked, stream(NOISY)[:-3]).expected
    )


@pytest.mark.parametrize(
    ("data", "input_class", "is_convincing"),
    [
        (CHUNKED, InputClass.VALID, True),
        (CHUNKED[:-1], InputClass.VALID, False),
        (b"\x02\0\0\0\0", InputClass.VALID, False),
        (stream([b""]), InputClass.VALID, False),
        (stream([PING], WHOLE + b"\x05"), InputClass.MALFORMED, True),
    ],
)
def test_only_a_stream_of_whole_packets_convinces(data, input_class, is_convincing):
    failed = FailedCase("packets", data, own_code.jobs("mysql", reads)[1], IndexError())
    found = EXPLAINER.assess(failed)
    assert (found.input_class, found.is_convincing) == (input_class, is_convincing)


def adapted(code, **contract):
    (job,), _ = own_code.jobs("mysql", routes)
    names = {"module": __name__, "qualname": code.__qualname__, "own": [__name__]}
    return adapt({**job.subject.described.settings, **names, contracts.SETTING: contract})


@pytest.mark.parametrize(
    ("code", "data", "fix"),
    [(guards, query("DROP TABLE t"), routes), (reads_limited, LONG, reads)],
    ids=["classifier", "reader"],
)
def test_a_new_rejection_is_shown_as_a_call(code, data, fix, request):
    earlier = adapted(code)
    with acceptance.collecting() as rejected:
        packets.check(data, earlier)
    subject = adapted(code, accepted=[*rejected])
    run = functools.partial(packets.check, data, subject)
    found = findings.demonstrated("mysql", "packets", data, subject, run, [__name__])
    assert found.rule == contracts.ACCEPTS_VALID_INPUT.name
    assert not findings.passes(findings.source_of(found), request)
    assert findings.passes(findings.source_of(found, (name_of(code), name_of(fix))), request)


def gives_nothing(_argument):
    return None


@pytest.mark.parametrize(
    ("shape", "fix"),
    [
        ("read(stream)", reads),
        ("parse(bytes) -> value, count", parses),
        ("statement_id(payload)", gets_id),
        ("statement_id(payload[1:])", gets_record),
        ("classify(str) -> 'read' for a read", routes),
    ],
)
def test_a_broken_sample_is_shown_with_its_right_answer(shape, fix, request):
    with pytest.raises(contracts.BrokenSampleError) as caught:
        adapted(gives_nothing, shape=shape)
    broken = caught.value
    explanation = EXPLAINER.explain_sample(broken.code, broken)
    failed = FailedCase("packets", b"", None, broken.failure)
    found = stages.explained(
        Demonstration(input_class=InputClass.VALID), explanation, failed, [__name__]
    )
    assert not findings.passes(findings.source_of(found), request)
    assert findings.passes(findings.source_of(found, ("gives_nothing", fix.__name__)), request)
