"""The bugs of the set `tuning`."""

from typing import Final

from fuzzfarm.reports.bench.suites.sets.bug import Bug

_ENVELOPE: Final = (("begin",), ("send", "RCPT"))

BUGS: Final = (
    Bug(
        "cache",
        "long sequence",
        "            heapq.heapify(self.heap)\n",
        "",
        [("put", 0, 600), *[("put", 1, 5)] * 18, ("advance", 5)],
    ),
    Bug(
        "allocator",
        "related values",
        "            self.holes.pop(start + old, 0)\n",
        "",
        [*[("allocate", 10)] * 4, ("free", 2), ("free", 0), ("resize", 0, 30)],
    ),
    Bug(
        "mail",
        "exact sequence",
        'self.state, self.chunks = "ready", []',
        'self.state = "ready"',
        [
            *(("send", command) for command in ("EHLO", "STARTTLS", "AUTH")),
            *_ENVELOPE,
            ("write", b"a"),
            ("send", "RSET"),
            *_ENVELOPE,
            ("finish",),
        ],
    ),
    Bug(
        "ledger",
        "related values",
        "payment.fee - payment.fee_refunded",
        "payment.fee",
        [("create", 3), ("charge", 1000), ("refund", 0, 300), ("refund", 0, 700)],
    ),
    Bug(
        "btree",
        "size threshold",
        "node.split(at)\n",
        "node.split(at)\n"
        "                if node.children[at].children:\n"
        "                    node = node.children[at + (key > node.keys[at])]\n",
        [("add", key) for key in (*range(27), 17)],
    ),
    Bug(
        "ring",
        "long sequence",
        "self._unrolled()[:half], 0",
        "self.slots[:half], self.head % half",
        [*(("push", item) for item in range(17)), *[("pop",)] * 13, ("peek", [3])],
    ),
    Bug(
        "lambdas",
        "sparse precondition",
        "index + 1, shift(value, 1)",
        "index + 1, value",
        [
            (
                "abs",
                "bool",
                ("app", ("abs", "bool", ("abs", ("bool", "bool"), ("var", 1))), ("var", 0)),
            )
        ],
    ),
    Bug(
        "avl",
        "sparse precondition",
        "a, x, ((b, y, c), z, d)",
        "a, x, ((c, y, b), z, d)",
        [(((), 1, ()), 2, (((), 4, ()), 5, ((), 6, ()))), 3],
    ),
    Bug("markup", "keyword", "if closer:", "if body and closer:", ["<![CDATA[]]>"]),
    Bug(
        "postings",
        "size threshold",
        "first += skip",
        "first = skip",
        [[[document, 1] for document in range(1, 66)]],
    ),
    Bug(
        "patches",
        "nested shape",
        "parent.pop(argument)",
        "result.pop(argument)",
        [{"a": {"b": [1]}}, {"a": {"c": [1]}}],
    ),
    Bug(
        "dates",
        "magic number",
        "years == 4 or centuries == 4",
        "centuries == 4",
        [[2008, 12, 1], 30],
    ),
)
