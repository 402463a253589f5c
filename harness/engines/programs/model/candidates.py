"""Proposes the properties that a class or a function may have, from its types and its names."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable
from fuzzfarm.harness.engines.programs.model.sites import model_of
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, GET, METHOD, SET, Property

MANY: Final = 12
"""The number of recorded calls from which on any function is tried for idempotence."""
_DATA: Final = (str, bytes, dict, list, tuple, int, bytearray)
_WRITER: Final = re.compile(
    r"(?i)(^|_)(str|to|as|dumps?|serial\w+|render|encode|format|pack|packb|bytes|unparse|"
    r"isoformat|export|write|compress|escape|quote|stringify|json|hex|tostring|unsplit)"
    r"(_|$|[A-Z0-9])|^b\d\dencode"
)
_CHANGER: Final = re.compile(r"set|add|update|apply|merge|remove|pop|insert|sort|fill|patch")
_RENDERER: Final = re.compile(r"render|serialize|format|write|export")
_READER: Final = re.compile(r"(?i)pars|from|load|read|decode|unpack|deserial|file|string|text")
_OPPOSITES: Final = (
    *(("encode", "decode"), ("dump", "load"), ("serialize", "deserialize"), ("pack", "unpack")),
    *(("quote", "unquote"), ("escape", "unescape"), ("compress", "decompress"), ("to", "from")),
    *(("format", "parse"), ("unparse", "parse"), ("write", "read"), ("encrypt", "decrypt")),
    *(("join", "split"), ("unsplit", "split"), ("serialize", "parse"), ("dump", "parse")),
)
_NORMALIZER: Final = re.compile(
    r"(?i)norm|canonical|clean|safe|sanitize|slug|simplify|uniq|dedup|sort"
)
_SYMMETRIC: Final = (
    "__and__",
    "__or__",
    "__xor__",
    "union",
    "intersection",
    "symmetric_difference",
)
_QUERIES: Final[dict[type, str]] = {
    list: "__getitem__ __contains__ __add__ __mul__ count index pop copy",
    dict: "__getitem__ __contains__ __or__ get pop setdefault copy",
    set: "__contains__ __or__ __and__ __sub__ __xor__ __le__ __ge__ __lt__ __gt__ union "
    "intersection difference symmetric_difference issubset issuperset isdisjoint copy",
}
_CHANGES: Final[dict[type, str]] = {
    list: "__setitem__ __delitem__ __iadd__ append extend insert pop remove reverse sort clear",
    dict: "__setitem__ __delitem__ __ior__ pop setdefault update clear",
    set: "__ior__ __iand__ __isub__ __ixor__ add discard remove update intersection_update "
    "difference_update symmetric_difference_update clear",
}
_NEEDS: Final = {"len": "__len__", "in": "__contains__", "reversed": "__reversed__"}


class Candidate(NamedTuple):
    """A property that may hold."""

    prop: Property
    about: type | KnownCallable
    """The class whose objects it applies to, or the callable whose calls it applies to."""
    is_meant: bool = True
    """Whether names or protocols suggest it. Otherwise it may hold for the tests by chance."""
    is_protocol: bool = False
    """Whether Python's data model demands it, whatever the options and the state of an object."""


def candidates(knowledge: Knowledge) -> Iterator[Candidate]:
    """Yield the properties to try."""
    known = [it for it in knowledge.callables() if it.returns]
    for kind in [*knowledge.makers]:
        if (
            (name := knowledge.api.name_of(kind))
            and not hasattr(kind, "__next__")
            and _has_code(kind)
        ):
            members = knowledge.of_class(kind)
            yield from _of_objects(kind, name, knowledge)
            yield from _round_trips(kind, name, known, members)
            yield from _of_methods(kind, members)
    functions = [it for it in known if it.member.kind == CALL and _takes_one(it)]
    for first in functions:
        yield from _inverses(first, functions)
    for it in known:
        if it.recorded and any(
            {list, dict, set} & site.kinds.keys() for site in it.signature.named.values()
        ):
            yield Candidate(
                Property(properties.ARGUMENTS, it.member.name),
                it,
                len(it.recorded) >= MANY and not _CHANGER.search(_attribute(it)),
            )
        first_site = it.signature.positional[:1]
        takes = [*first_site[0].kinds, *first_site[0].probed] if first_site else [it.member.owner]
        is_closed = all(kind in takes and kind not in (int, bool, float) for kind in it.returns)
        is_call = it.member.kind in (CALL, METHOD) and not isinstance(it.member.function, type)
        is_meant = bool(_NORMALIZER.search(_attribute(it)))
        if is_closed and is_call and (is_meant or len(it.recorded) >= MANY):
            yield Candidate(Property(properties.IDEMPOTENCE, it.member.name), it, is_meant)


def _has_code(kind: type) -> bool:
    """Return whether a class is more than a plain named tuple."""
    return not hasattr(kind, "_fields") or "_fields" not in vars(kind) or "__str__" in vars(kind)


def _attribute(known: KnownCallable) -> str:
    return known.member.name.rpartition(":")[2].rpartition(".")[2]


def _takes_one(known: KnownCallable) -> bool:
    signature = known.signature
    return bool(signature.positional) and set(signature.required) <= {signature.positional[0]}


def _takes(known: KnownCallable, kind: type) -> bool:
    site = known.signature.positional[0]
    return site.takes(kind, None) or (not site.kinds and kind in site.probed)


def _of_objects(kind: type, name: str, knowledge: Knowledge) -> Iterator[Candidate]:
    def has(method: str) -> bool:
        return getattr(kind, method, None) not in (None, getattr(object, method, None))

    found = ["copy", "deepcopy", "pickle"] if has("__eq__") else []
    found += ["copied-text", "pickled-text"] if has("__str__") and not found else []
    found += ["copy-method"] if has("__eq__") and has("copy") else []
    found += ["hash"] if has("__eq__") and has("__hash__") else []
    if has("__iter__"):
        found += [prop for prop, method in _NEEDS.items() if has(method)]
        is_indexed = has("__getitem__") and has("__len__") and model_of(kind) is not dict
        found += ["indexes"] if is_indexed else []
    yield from (Candidate(Property(it, name), kind, is_protocol=True) for it in found)
    for member in knowledge.of_class(kind):
        if _attribute(member) == "__eq__":
            pairs = (properties.EQUALITY, properties.EQUAL_HASHES)[: 1 + has("__hash__")]
            yield from (Candidate(Property(it, name), member, is_protocol=True) for it in pairs)
        elif _attribute(member) == "__lt__" and all(map(has, ("__eq__", "__le__", "__gt__"))):
            yield Candidate(Property(properties.ORDER, name), member, is_protocol=True)


def _round_trips(
    kind: type, name: str, known: Sequence[KnownCallable], members: Sequence[KnownCallable]
) -> Iterator[Candidate]:
    makers = [it for it in known if it.member.kind == CALL and kind in it.returns]
    readers = [it for it in makers if _takes_one(it)]
    functions = (
        it for it in known if it.member.kind == CALL and _takes_one(it) and _takes(it, kind)
    )
    has_equality = any("__eq__" in vars(it) for it in kind.__mro__[:-1])
    for writer in (*members, *functions):
        attribute, member = _attribute(writer), writer.member
        written = [it for it in writer.returns if it in _DATA] or [str] * (attribute == "__str__")
        is_meant = bool(_WRITER.search(attribute))
        if (
            member.kind == SET
            or attribute == "__iter__"
            or not (is_meant or (has_equality and member.kind != CALL))
        ):
            continue
        mark = "" if member.kind == CALL else "."
        partner = f"{mark}{member.name}{'?' * (member.kind == GET)}"
        for reader in (it for it in readers if any(_takes(it, data) for data in written)):
            kinds = properties.OF_WRITERS[not has_equality : None if is_meant else 1]
            is_constructor = isinstance(reader.member.function, type)
            is_reader = (
                not _RENDERER.search(attribute)
                if is_constructor
                else _READER.search(_attribute(reader))
            )
            if not is_reader:
                kinds = kinds[:has_equality]
            needs_arguments = member.kind == METHOD and writer.signature.required
            pair, about = (partner, reader.member.name), writer if needs_arguments else kind
            yield from (Candidate(Property(it, name, pair), about, is_meant) for it in kinds)
            if shared := _shared(writer, reader):
                yield from (
                    Candidate(Property(it, name, (*pair, *shared)), writer, is_meant)
                    for it in kinds
                )


def _shared(first: KnownCallable, second: KnownCallable) -> tuple[str, ...]:
    """Return the options that two callables have in common, as `properties` expects them."""
    named = second.signature.named.keys() - {second.signature.positional[0].name}
    sites = first.signature.positional
    return tuple(
        f"{name}={sites.index(site) + first.offset if site in sites else -1}"
        for name, site in first.signature.named.items()
        if name in named and (first.offset or not site.is_main)
    )


def _of_methods(kind: type, members: Sequence[KnownCallable]) -> Iterator[Candidate]:
    model = model_of(kind)
    is_indexed = model is not dict and all(
        hasattr(kind, it) for it in ("__getitem__", "__len__", "__iter__")
    )
    for known in (it for it in members if it.member.kind == METHOD):
        attribute, name = _attribute(known), known.member.name
        if attribute in (*_SYMMETRIC, "__add__", "__mul__"):
            is_meant = attribute in _SYMMETRIC and model is not dict
            yield Candidate(Property(properties.COMMUTATIVITY, name), known, is_meant)
            yield Candidate(Property(properties.ASSOCIATIVITY, name), known, is_meant)
        like = list if is_indexed and attribute in ("__getitem__", "index", "count") else model
        for prop, table in ((properties.RESULT, _QUERIES), (properties.CONTENTS, _CHANGES)):
            if like is not None and attribute in table[like].split():
                partner = f"builtins:{like.__name__}"
                yield Candidate(Property(prop, name, (partner,)), known, is_protocol=True)


def _inverses(first: KnownCallable, functions: Sequence[KnownCallable]) -> Iterator[Candidate]:
    """Yield the pairs of a function that writes and the function whose name is its opposite."""
    place, _, name = first.member.name.replace(":", ".").rpartition(".")
    opposites = {name.replace(one, other) for one, other in _OPPOSITES if one in name} - {name}
    opposites |= {it.removesuffix("s") for it in opposites}
    turned = re.fullmatch(r"([^\W_]\w*?)(_to_|2)(\w+)", name)
    opposites |= {f"{turned[3]}{turned[2]}{turned[1]}"} if turned else set()
    for second in functions:
        there, _, opposite = second.member.name.replace(":", ".").rpartition(".")
        if there == place and opposite in opposites and second is not first:
            for kind, one, other in (
                (properties.INVERSE, first, second),
                (properties.REREAD, second, first),
            ):
                prop = Property(kind, one.member.name, (other.member.name, *_shared(one, other)))
                yield Candidate(prop, one, is_meant=turned is None)
