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
    ("encode", "decode"),
    ("dump", "load"),
    ("serialize", "deserialize"),
    ("pack", "unpack"),
    ("quote", "unquote"),
    ("escape", "unescape"),
    ("compress", "decompress"),
    ("to", "from"),
    ("format", "parse"),
    ("unparse", "parse"),
    ("write", "read"),
    ("encrypt", "decrypt"),
    ("join", "split"),
    ("unsplit", "split"),
    ("serialize", "parse"),
    ("dump", "parse"),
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


class PossibleProperty(NamedTuple):
    """A property that may hold."""

    prop: Property
    about: type | KnownCallable
    """The class whose objects it applies to, or the callable whose calls it applies to."""
    is_meant: bool = True
    """Whether names or protocols suggest it. Otherwise it may hold for the tests by chance."""
    is_protocol: bool = False
    """Whether Python's data model demands it, whatever the options and the state of an object."""


def candidates(knowledge: Knowledge) -> Iterator[PossibleProperty]:
    """Yield the properties to try."""
    returning = [known for known in knowledge.callables() if known.returns]
    functions = _unary_functions(returning)
    for kind in [*knowledge.makers]:
        if (name := knowledge.api.name_of(kind)) is None:
            continue
        with knowledge.inspecting(name):
            if not hasattr(kind, "__next__") and _has_code(kind):
                members = knowledge.of_class(kind)
                yield from _of_objects(kind, name, knowledge)
                yield from _round_trips(kind, name, functions, members)
                yield from _of_methods(kind, members)
    for first in functions:
        yield from _inverses(first, functions)
    for known in returning:
        yield from _unchanged_arguments(known)
        yield from _idempotence(known)


def _unary_functions(callables: Sequence[KnownCallable]) -> list[KnownCallable]:
    """Return the functions and constructors that can be called with one argument."""
    return [known for known in callables if known.member.kind == CALL and _takes_one(known)]


def _unchanged_arguments(known: KnownCallable) -> Iterator[PossibleProperty]:
    sites = known.signature.named.values()
    if known.recorded and any({list, dict, set} & site.kinds.keys() for site in sites):
        is_meant = len(known.recorded) >= MANY and not _CHANGER.search(_attribute(known))
        yield PossibleProperty(Property(properties.ARGUMENTS, known.member.name), known, is_meant)


def _idempotence(known: KnownCallable) -> Iterator[PossibleProperty]:
    member = known.member
    if member.kind not in (CALL, METHOD) or isinstance(member.function, type):
        return
    accepted = [member.owner]
    if known.signature.positional:
        first = known.signature.positional[0]
        accepted = [*first.kinds, *first.probed]
    if any(kind not in accepted or kind in (int, bool, float) for kind in known.returns):
        return
    is_meant = bool(_NORMALIZER.search(_attribute(known)))
    if is_meant or len(known.recorded) >= MANY:
        yield PossibleProperty(Property(properties.IDEMPOTENCE, member.name), known, is_meant)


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


def _of_objects(kind: type, name: str, knowledge: Knowledge) -> Iterator[PossibleProperty]:
    def has(method: str) -> bool:
        return getattr(kind, method, None) not in (None, getattr(object, method, None))

    found = []
    if has("__eq__"):
        found += ["copy", "deepcopy", "pickle"]
        if has("copy"):
            found.append("copy-method")
        if has("__hash__"):
            found.append("hash")
    elif has("__str__"):
        found += ["copied-text", "pickled-text"]
    if has("__iter__"):
        found += [prop for prop, method in _NEEDS.items() if has(method)]
        if has("__getitem__") and has("__len__") and model_of(kind) is not dict:
            found.append("indexes")
    for prop in found:
        yield PossibleProperty(Property(prop, name), kind, is_protocol=True)
    for member in knowledge.of_class(kind):
        if member.member.owner is not kind:  # the calls in a shared record are of any class
            continue
        if _attribute(member) == "__eq__":
            yield PossibleProperty(Property(properties.EQUALITY, name), member, is_protocol=True)
            if has("__hash__"):
                yield PossibleProperty(
                    Property(properties.EQUAL_HASHES, name), member, is_protocol=True
                )
        elif _attribute(member) == "__lt__" and all(map(has, ("__eq__", "__le__", "__gt__"))):
            yield PossibleProperty(Property(properties.ORDER, name), member, is_protocol=True)


def _round_trips(
    kind: type, name: str, functions: Sequence[KnownCallable], members: Sequence[KnownCallable]
) -> Iterator[PossibleProperty]:
    """Yield the properties of each pair that may write an object of a class and read it back."""
    readers = [function for function in functions if kind in function.returns]
    if not readers:
        return
    writers = [*members, *(function for function in functions if _takes(function, kind))]
    has_equality = any("__eq__" in vars(base) for base in kind.__mro__[:-1])
    for writer in writers:
        attribute = _attribute(writer)
        member = writer.member
        if member.kind == SET or attribute == "__iter__":
            continue
        is_meant = bool(_WRITER.search(attribute))
        if not is_meant and (member.kind == CALL or not has_equality):
            continue
        written = [result for result in writer.returns if result in _DATA]
        if not written and attribute == "__str__":
            written = [str]
        needs_arguments = member.kind == METHOD and writer.signature.required
        about = writer if needs_arguments else kind
        for reader in readers:
            if not any(_takes(reader, data) for data in written):
                continue
            found = []
            if has_equality:
                found.append(properties.ROUND_TRIP)
            if is_meant and _is_reader_for(reader, writer):
                found += [properties.REWRITE, properties.READABLE]
            pair = (_partner_name(writer, name), reader.member.name)
            for prop in found:
                yield PossibleProperty(Property(prop, name, pair), about, is_meant)
            if shared := _shared(writer, reader):
                for prop in found:
                    yield PossibleProperty(Property(prop, name, (*pair, *shared)), writer, is_meant)


def _is_reader_for(reader: KnownCallable, writer: KnownCallable) -> bool:
    """Return whether their names suggest that one callable reads what the other writes."""
    if isinstance(reader.member.function, type):
        return not _RENDERER.search(_attribute(writer))
    return bool(_READER.search(_attribute(reader)))


def _partner_name(known: KnownCallable, class_name: str) -> str:
    """Return a callable's name with the marks for its kind that `Property.partners` uses."""
    member = known.member
    if member.kind == CALL:
        return member.name
    if member.kind == GET:
        return f".{class_name}.{member.attribute}?"
    return f".{class_name}.{member.attribute}"


def _shared(first: KnownCallable, second: KnownCallable) -> tuple[str, ...]:
    """Return the options that two callables have in common, as `properties` expects them."""
    named = second.signature.named.keys() - {second.signature.positional[0].name}
    sites = first.signature.positional
    options = []
    for name, site in first.signature.named.items():
        if name in named and (first.offset or not site.is_main):
            index = -1  # a keyword-only parameter has no position
            if site in sites:
                index = sites.index(site) + first.offset
            options.append(f"{name}={index}")
    return tuple(options)


def _of_methods(kind: type, members: Sequence[KnownCallable]) -> Iterator[PossibleProperty]:
    model = model_of(kind)
    is_indexed = model is not dict and all(
        hasattr(kind, method) for method in ("__getitem__", "__len__", "__iter__")
    )
    for known in members:
        if known.member.kind != METHOD or known.member.owner is not kind:
            continue
        attribute = _attribute(known)
        name = known.member.name
        if attribute in (*_SYMMETRIC, "__add__", "__mul__"):
            is_meant = attribute in _SYMMETRIC and model is not dict
            yield PossibleProperty(Property(properties.COMMUTATIVITY, name), known, is_meant)
            yield PossibleProperty(Property(properties.ASSOCIATIVITY, name), known, is_meant)
        like = model
        if is_indexed and attribute in ("__getitem__", "index", "count"):
            like = list
        for prop, table in ((properties.RESULT, _QUERIES), (properties.CONTENTS, _CHANGES)):
            if like is not None and attribute in table[like].split():
                partner = f"builtins:{like.__name__}"
                yield PossibleProperty(Property(prop, name, (partner,)), known, is_protocol=True)


def _inverses(
    first: KnownCallable, functions: Sequence[KnownCallable]
) -> Iterator[PossibleProperty]:
    """Yield the pairs of a function that writes and the function whose name is its opposite."""
    scope, _, name = first.member.name.replace(":", ".").rpartition(".")
    opposites = {name.replace(one, other) for one, other in _OPPOSITES if one in name} - {name}
    opposites |= {opposite.removesuffix("s") for opposite in opposites}
    conversion = re.fullmatch(r"([^\W_]\w*?)(_to_|2)(\w+)", name)
    if conversion:
        source, separator, result = conversion.groups()
        opposites.add(f"{result}{separator}{source}")
    for second in functions if opposites else ():
        second_scope, _, opposite = second.member.name.replace(":", ".").rpartition(".")
        if second_scope == scope and opposite in opposites and second is not first:
            for kind, one, other in (
                (properties.INVERSE, first, second),
                (properties.REREAD, second, first),
            ):
                prop = Property(kind, one.member.name, (other.member.name, *_shared(one, other)))
                yield PossibleProperty(prop, one, is_meant=conversion is None)
