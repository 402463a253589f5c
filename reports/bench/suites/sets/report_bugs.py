"""The bugs of the set `report`. Do not read them, or their modules, while tuning an engine."""

from typing import Final

from fuzzfarm.reports.bench.suites.sets.bug import Bug

_ERASE: Final = (("send", "unlock"), ("send", "erase"))
_INSTALL: Final = (*[("write", b"")] * 2, ("send", "verify"), ("reboot",), ("send", "verify"))

BUGS: Final = (
    Bug(
        "heap",
        "size threshold",
        "self._sift_up(at)",
        "at",
        [*(("push", priority) for priority in (0, 5, 1, 1, 1, 6, 6, 6, 6, 2)), ("cancel", 5)],
    ),
    Bug(
        "hashing",
        "size threshold",
        ", self._old_bucket(key)]",
        "]",
        [*(("add", key) for key in range(33)), ("discard", 0)],
    ),
    Bug(
        "firmware",
        "exact sequence",
        "                self.can_revert = False\n",
        "",
        [*_ERASE, *_INSTALL, *_ERASE, ("reboot",), ("send", "unlock"), ("send", "revert")],
    ),
    Bug(
        "reassembly",
        "related values",
        "end < ranges",
        "end <= ranges",
        [("resume", 100), ("receive", 350, 10), ("receive", 100, 250)],
    ),
    Bug(
        "breaker",
        "long sequence",
        'self.state, self.failures = "closed", 0',
        'self.state = "closed"',
        [*[("fail",)] * 10, ("wait", 30), *[("succeed",)] * 8, ("fail",)],
    ),
    Bug(
        "locks",
        "related values",
        "in self.waiting:",
        "in self.waiting and len(chain) < 7:",
        [("acquire", [number], (number + ahead) % 8) for ahead in (0, 1) for number in range(8)],
    ),
    Bug(
        "algebra",
        "nested shape",
        "(sign, a, d)",
        "(sign, d, a)",
        [("-", ("*", 2, ("+", "x", 1)), ("*", ("+", "x", 1), 3)), 0, 0],
    ),
    Bug(
        "bytecode",
        "sparse precondition",
        "b, c, a",
        "c, a, b",
        [["one", "one", "word", "rotate", "drop", "drop"]],
    ),
    Bug(
        "proxy",
        "keyword",
        "result |= ",
        "return result | ",
        [{"connection": "upgrade", "upgrade": "websocket"}],
    ),
    Bug(
        "compression",
        "size threshold",
        ">= PHRASES",
        "> PHRASES",
        ["".join(map(chr, range(48, 95))) + "aa"],
    ),
    Bug(
        "addresses",
        "magic number",
        "[words[4], ",
        '["0", ',
        [[(0xFE80, 0, 0, 0, 0x200, 0x5EFE, 1, 1)]],
    ),
    Bug("search", "related values", "while matched and", "if matched and", [["AAACAA", 0, 3]]),
)
