"""Parses the stack traces of Node.js, Java and PHP in a log, and decides which show a bug."""

from __future__ import annotations

import dataclasses
import functools
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

NODE, JAVA, PHP = "Node.js", "Java", "PHP"
TOP_LEVEL: Final = "<top level>"
ANONYMOUS: Final = "<anonymous>"
MAX_LINE: Final = 2000
MAX_MESSAGE_LINES: Final = 30
"""The number of lines above a stack in which its error is looked for."""
HINT: Final = re.compile(
    r"(?:\s|\\t|#011)at [^\n]{1,500}:\d+\)?|PHP Fatal error|Stack trace:|\[stacktrace\]"
)
"""A quick test for the output that may be part of a stack trace."""

_NODE_CALL: Final = re.compile(
    r"\sat (?:async )?(?:(?:new )?(?P<function>[^()]+?)(?: \[as [^\]]*\])? \()?"
    r"(?:(?:file://)?(?P<file>[^()\s][^()]*?):(?P<line>\d{1,9}):\d+|<anonymous>|native|index \d+"
    r"|eval at .*)\)?(?: \{|,)?$"
)
_JAVA_CALL: Final = re.compile(
    r"\sat (?:\S*/)?(?P<owner>[\w$.]+)\.(?P<method>[\w$<>-]+)"
    r"\((?:(?P<file>[\w$]+\.\w+)(?::(?P<line>\d{1,9}))?|[A-Za-z ]+|<generated>)\)(?: ~?\[.*\])?$"
)
_PHP_CALL: Final = re.compile(
    r"#\d+ (?:(?:(?P<file>\S.*?)\((?P<line>\d{1,9})\)|\[internal function\]): (?P<function>[^(]+)\("
    r"|\{main\})"
)
_OMITTED: Final = re.compile(r"\s\.\.\. \d+ (?:more|common frames|lines matching)")
_ERROR: Final = re.compile(
    r"(?<![\w$.])(?:Error: )?(?P<type>[\w$.]*(?:Error|Exception|Throwable))(?: \[\w+\])?"
    r"(?:: ?(?P<message>.*))?$"
)
_OTHER_ERROR: Final = re.compile(
    r"^(?:Caused by: |Exception in thread \".*\" |\s*\[cause\]: )?(?!Trace\b|\w*Warning\b)"
    r"(?P<type>(?:[\w$]+\.)*(?:[A-Z][\w$]*|error))(?: \[\w+\])?(?:: (?P<message>.*))?$"
)
_PHP_ERROR: Final = re.compile(
    r"(?:Uncaught |Next |\[object\] \(|^|(?<=[\]:] ))"
    r"(?P<type>[\w\\]*(?:Error|Exception)|(?<=Uncaught )[\w\\]+)"
    r"(?:\(code: \w+\))?(?:: (?P<message>.*)| in \S+:\d+$)"
)
_PHP_ORIGIN: Final = re.compile(r" (?:in|at) (?P<file>\S+):(?P<line>\d{1,9})\)?$")
_PHP_FATAL: Final = re.compile(
    r"Fatal error: +(?!Uncaught| )(?P<message>.*?) in (?P<file>\S+) on line (?P<line>\d{1,9})"
)
_CAUSE: Final = re.compile(r"Caused by: |\[cause\]: |\[previous exception\] ")
_FATAL: Final = re.compile(r"Fatal error: |^Node\.js v\d")
_ESCAPED: Final = re.compile(r"\\n(?: +|\\t)at |\\n#0 ")

_RUNTIME: Final = re.compile(r"node:|internal/|(?:java|javax|jdk|sun|com/sun|kotlinx?|scala)/|$")
_LIBRARY: Final = re.compile(
    r"(?:.*/)?(?:node_modules|vendor)/|/usr/share/(?:php|nodejs)/|(?:jakarta|reactor|akka|okhttp3"
    r"|okio|groovy|ch/qos|redis/clients|io/(?:netty|vertx|undertow|grpc|ktor|quarkus|micronaut"
    r"|javalin|reactivex)|com/(?:google|fasterxml|zaxxer|mysql|mongodb)|org/(?:apache|eclipse"
    r"|springframework|hibernate|glassfish|jboss|postgresql|sqlite|h2|mariadb|json|yaml|jooq"
    r"|slf4j|junit|xnio))/"
)
_MISTAKE: Final = re.compile(
    r"(?:Type|Reference|Range|Assertion|StackOverflow|OutOfMemory|DivisionByZero|Value)Error"
    r"|(?:NullPointer|\w*IndexOutOfBounds|ClassCast|Arithmetic|NegativeArraySize)Exception"
)
"""The errors that show a bug even if only libraries are on the stack."""
_OF_CLIENT: Final = re.compile(
    r"ECONNRESET|EPIPE|ECONNABORTED|ERR_STREAM_(?:PREMATURE_CLOSE|DESTROYED|WRITE_AFTER_END)|HPE_"
    r"|Error: (?:request )?aborted|Broken pipe|Connection reset|Socket (?:is )?closed"
    r"|(?:EOF|ClosedChannel|AsynchronousClose|ClientAbort|Eof|SocketTimeout|Interrupted)Exception"
    r"|(?:BadRequest|NotFound|PayloadTooLarge|Unauthorized|Forbidden|UnsupportedMediaType)Error"
    r"|\bstatus(?:Code)?: 4\d\d\b"
)
"""The errors that correct servers log when a client hangs up or sends a bad request."""


class Call(NamedTuple):
    """A frame. The file of a Java class is given below its package, as in `app/db/Rows.java`."""

    function: str
    file: str
    line: int

    @property
    def is_runtime(self) -> bool:
        """Whether the code belongs to the language's own library."""
        return _RUNTIME.match(self.file) is not None

    @property
    def is_library(self) -> bool:
        """Whether the code belongs to the runtime or to a well-known third party."""
        return self.is_runtime or _LIBRARY.match(self.file) is not None


@dataclasses.dataclass(frozen=True, slots=True)
class Trace:
    """An error with its stack, innermost call first, and the lines of the log that show it."""

    language: str
    type: str
    message: str
    calls: tuple[Call, ...]
    text: str
    is_fatal: bool = False

    @property
    def has_own_code(self) -> bool:
        """Whether a call is outside the libraries."""
        return not all(call.is_library for call in self.calls)

    @property
    def shows_bug(self) -> bool:
        """Whether the error is a finding. A library alone often logs a request that it rejects."""
        in_library = not all(call.is_runtime for call in self.calls)
        is_mistake = in_library and _MISTAKE.fullmatch(self.type) is not None
        return self.is_fatal or (
            (self.has_own_code or is_mistake) and not _OF_CLIENT.search(self.text)
        )


def last_bug(log: str) -> Trace | None:
    """Return the last error in a log that shows a bug, or None.

    In a chain of errors, the earliest cause that passed through the server's own code counts.
    """
    if not HINT.search(log):
        return None
    return next((it for it in reversed(list(_errors(_lines(log)))) if it.shows_bug), None)


def _lines(log: str) -> list[str]:
    """Split a log into lines, including those of a stack inside a JSON record."""
    lines = list[str]()
    for line in re.sub(r"\x1b\[[0-9;]*m", "", log).splitlines():
        is_record = _ESCAPED.search(line)
        plain = line.replace("\\t", "\t").replace("\\/", "/").replace('\\"', "'")
        lines += re.split(r'\\n|"', plain) if is_record else [line]
    return [line[:MAX_LINE].rstrip() for line in lines]


def _errors(lines: Sequence[str]) -> Iterator[Trace]:
    """Yield one trace for each chain of errors."""
    chain: list[Trace] = []
    for trace in _traces(lines):
        heading = trace.text.partition("\n")[0]
        is_linked = _CAUSE.search(heading) or heading.startswith("Next ")
        if chain and not is_linked and "Suppressed: " not in heading:
            yield _root(chain)
            chain = []
        if "Suppressed: " not in heading:
            chain.insert(0 if heading.startswith("Next ") else len(chain), trace)
    if chain:
        yield _root(chain)


def _root(chain: Sequence[Trace]) -> Trace:
    """Return the error that stands for a chain, whose earliest cause comes last."""
    root = next((it for it in reversed(chain) if it.has_own_code), chain[-1])
    text = "\n".join(it.text for it in chain)
    return dataclasses.replace(root, text=text, is_fatal=any(it.is_fatal for it in chain))


def _traces(lines: Sequence[str]) -> Iterator[Trace]:
    at = previous = 0
    while at < len(lines):
        if fatal := _PHP_FATAL.search(lines[at]):
            call = Call(TOP_LEVEL, fatal["file"], int(fatal["line"]))
            yield Trace(PHP, "fatal error", fatal["message"], (call,), lines[at], is_fatal=True)
        reader = next((it for it in _READERS if it[0].search(lines[at])), None)
        if reader is None:
            at += 1
            continue
        pattern, read = reader
        start, found = at, []
        while at < len(lines) and (
            (match := pattern.search(lines[at])) or _OMITTED.search(lines[at])
        ):
            found += [match] if match else []
            at += 1
        above = lines[max(previous, start - MAX_MESSAGE_LINES) : start]
        if trace := read(above, found):
            after = _properties(lines, at)
            is_last = any(line.startswith("Node.js v") for line in lines[after : after + 4])
            text = "\n".join((trace.text, *lines[start:after]))
            is_fatal = is_last or bool(_FATAL.search(trace.text))
            yield dataclasses.replace(trace, text=text, is_fatal=is_fatal)
        previous = at


def _properties(lines: Sequence[str], at: int) -> int:
    """Return the index after the properties that Node.js prints below a stack."""
    following = (
        range(at, min(at + MAX_MESSAGE_LINES, len(lines))) if lines[at - 1][-2:] == " {" else ()
    )
    return next((it for it in following if lines[it] == "}" or _CAUSE.search(lines[it])), at)


def _with_error(language: str, above: Sequence[str], calls: Sequence[Call]) -> Trace | None:
    """Return a stack with the nearest error above it, or None if it has none."""
    for at in reversed(range(len(above))):
        is_next = at == len(above) - 1
        if found := _ERROR.search(above[at]) or (is_next and _OTHER_ERROR.match(above[at])):
            type_, text = found["type"].rpartition(".")[2], "\n".join(above[at:])
            return Trace(language, type_, found["message"] or "", tuple(calls), text)
    return None


def _node(above: Sequence[str], found: Sequence[re.Match[str]]) -> Trace | None:
    return _with_error(NODE, above, [_node_call(match) for match in found])


@functools.lru_cache(maxsize=256)  # a search meets the same few stacks again and again
def node_calls(frames: str) -> tuple[Call, ...]:
    """Return the calls in the lines of a Node.js stack, innermost first."""
    found = (_NODE_CALL.search(line[:MAX_LINE]) for line in frames.splitlines())
    return tuple(_node_call(match) for match in found if match)


def _node_call(match: re.Match[str]) -> Call:
    name = _javascript_name(match["function"] or "")
    return Call(name, match["file"] or "", int(match["line"] or 0))


def _javascript_name(name: str) -> str:
    """Return a function's name. `Socket.<anonymous>` names only the object that called it."""
    return (
        ANONYMOUS
        if not name or name.endswith(ANONYMOUS)
        else re.sub(r"^(?:Object|Module)\.", "", name)
    )


def _java(above: Sequence[str], found: Sequence[re.Match[str]]) -> Trace | None:
    calls = []
    for it in found:
        *package, owner = it["owner"].split(".")
        # The compiler numbers lambdas and anonymous classes.
        method = re.sub(r"^lambda\$(\w+)\$\d+$", r"\1", it["method"])
        name = re.sub(r"\$\d+", "", owner).replace("$", ".")
        file = "/".join([*package, it["file"]]) if it["file"] else ""
        calls.append(Call(f"{name}.{method}", file, int(it["line"] or 0)))
    return _with_error(JAVA, above, calls)


def _php(above: Sequence[str], found: Sequence[re.Match[str]]) -> Trace | None:
    """Return a PHP error. Each line of its stack has a caller's location and the callee's name."""
    origin = next(filter(None, map(_PHP_ORIGIN.search, reversed(above[-3:]))), None)
    starts = [(at, it) for at, line in enumerate(above) if (it := _PHP_ERROR.search(line))]
    if origin is None or not starts:
        return None
    places = [(it["file"] or "", int(it["line"] or 0)) for it in (origin, *found)]
    names = [(it["function"] or TOP_LEVEL).rpartition("\\")[2] for it in found]
    calls = [Call(name, *place) for name, place in zip(names, places, strict=False)]
    if len(places) > 1 and places[0] == places[1] and not re.search("->|::", names[0]):
        del calls[0]  # a built-in function has the location of its call
    at, error = starts[-1]
    message = _PHP_ORIGIN.sub("", error["message"] or "")
    type_ = error["type"].rpartition("\\")[2]
    return Trace(PHP, type_, message, tuple(calls), "\n".join(above[at:]))


_Reader = Callable[[Sequence[str], Sequence[re.Match[str]]], Trace | None]
_READERS: Final[tuple[tuple[re.Pattern[str], _Reader], ...]] = (
    (_JAVA_CALL, _java),
    (_NODE_CALL, _node),
    (_PHP_CALL, _php),
)
