"""Changes the values and the steps of a program."""

from __future__ import annotations

import contextlib
import random
from typing import Final

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, KnownProgram
from fuzzfarm.harness.engines.programs.model.sites import (
    EMPTY,
    ITEM,
    KEY,
    ValueSite,
    has_references,
    is_container,
    is_wrapper,
)
from fuzzfarm.harness.engines.programs.search.drafts import MOST_STEPS, Draft, NoValueError
from fuzzfarm.harness.engines.programs.search.scalars import Scalars
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    CALLBACK,
    DICT,
    FILE,
    GET,
    MAKE,
    REF,
    SUBCLASS,
    Path,
    Program,
    Value,
    references,
    tag_of,
    within,
)

MOST_ITEMS: Final = 400
_PART: Final = ValueSite("part", is_main=True)
"""The site of the arguments from which an object of the standard library is made."""
_SIZE: Final = ValueSite("part", is_main=True, is_size=True)
_SIZED: Final = ("builtins:range", "builtins:bytearray")


class Mutations:
    """The mutations of one worker. Each returns its parent if it does not apply."""

    def __init__(self, knowledge: Knowledge, scalars: Scalars, rng: random.Random) -> None:
        self._knowledge = knowledge
        self._scalars = scalars
        self._rng = rng
        self._targets = set(knowledge.targets)
        self.is_whole = False
        """Whether any callable may be added, and not only the targets."""

    def draft(self, sample: KnownProgram | None = None, end: int = 0) -> Draft:
        """Return a draft that is empty, or that has the steps of a sample before `end`."""
        if sample is None:
            return Draft(self._knowledge, self._scalars, self._rng)
        start = KnownProgram(Program(sample.program.steps[:end]), sample.kinds)
        draft = Draft(self._knowledge, self._scalars, self._rng, start)
        draft.others = sample.program.steps
        return draft

    def new_call(
        self, known: KnownCallable, given: dict[int | str, Value] | None = None
    ) -> Program | None:
        """Return a program that ends with a call, or None if its arguments cannot be made."""
        draft = self.draft()
        try:
            _, index = draft.call(known, given)
            if draft.is_function(index) and self._rng.random() < 0.8:
                draft.apply(index)
        except NoValueError:
            return None
        return Program(draft.steps)

    def of_values(self, sample: KnownProgram) -> Program:
        """Return the program with one or a few other arguments."""
        for _ in range(self._rng.choice((1, 1, 1, 2, 3))):
            with contextlib.suppress(NoValueError):
                sample = self._with_argument(sample)
        return sample.program

    def of_steps(self, sample: KnownProgram) -> Program:
        """Return the program with a call added, removed or repeated."""
        for _ in range(self._rng.choice((1, 1, 2, 3))):
            with contextlib.suppress(NoValueError):
                if self._rng.random() < 0.8:
                    sample = self.with_application(sample) or self._with_call(sample)
                else:
                    sample = self._rearranged(sample)
        return sample.program

    def with_application(self, sample: KnownProgram) -> KnownProgram | None:
        """Return the program with calls of one of its results, usually, if that is a function."""
        end = min(len(sample.program.steps), len(sample.kinds))
        draft = self.draft(sample, end)
        functions = [index for index in range(end) if draft.is_function(index)]
        if not functions or self._rng.random() < 0.2:
            return None
        draft.apply(self._rng.choice((functions[-1], *functions)))
        return KnownProgram(Program(draft.steps), draft.kinds)

    def of_property(self, sample: KnownProgram) -> Program:
        """Return a mutant that ends with the same callable, and has the same property."""
        prop = sample.program.prop
        last = sample.program.steps[-1]
        has_state = len(sample.program.steps) > 1 and self._rng.random() < 0.5
        made = self._with_history(sample) if has_state else self.of_values(sample)
        return Program(made.steps, prop if made.steps[-1].key == last.key else None)

    def _with_history(self, sample: KnownProgram) -> Program:
        """Return the program with other calls before its last one."""
        for _ in range(self._rng.choice((1, 1, 2, 3))):
            with contextlib.suppress(NoValueError):
                if self._rng.random() < 0.75:
                    sample = self._with_call(sample, is_last=False)
                else:
                    sample = self._rearranged(sample)
        return self.of_values(sample) if self._rng.random() < 0.4 else sample.program

    def _with_argument(self, sample: KnownProgram) -> KnownProgram:
        rng = self._rng
        steps = sample.program.steps
        last = min(len(steps) - 1, len(sample.kinds))
        for _ in range(4):
            index = last if rng.random() < 0.4 else rng.randint(0, last)
            step = steps[index]
            known = self._knowledge.of(step)
            given = len(step.arguments) - known.offset
            if given or step.keywords or known.signature.options(given):
                break
        draft = self.draft(sample, index)
        with draft.generating_for(known):
            return self._with_argument_at(sample, index, draft)

    def _with_argument_at(self, sample: KnownProgram, index: int, draft: Draft) -> KnownProgram:
        rng = self._rng
        step = sample.program.steps[index]
        known = self._knowledge.of(step)
        way = rng.random()
        slots = [slot for slot, _ in step.slots()][known.offset :]
        options = known.signature.options(len(step.arguments) - known.offset)
        if known.offset and known.member.owner and (way < 0.06 or not (slots or options)):
            return _joined(sample, index, draft, (index, 0), draft.instance(known.member.owner))
        if options and (way < 0.25 or not slots):
            site = rng.choice(options)
            return _joined(sample, index, draft, (index, site.name), draft.value(site))
        if not slots:
            return sample
        slot = rng.choice(slots)
        site = known.site(slot)
        if way < 0.32 and (site.default is not EMPTY or site is known.signature.rest):
            return sample._replace(program=sample.program.with_step(index, step.without_slot(slot)))
        path, site = self._part_of(sample.program, (index, slot), site)
        value = self._changed(sample.program.at(path), site, draft, sample)
        return _joined(sample, index, draft, path, site.limited(value))

    def _part_of(self, program: Program, path: Path, site: ValueSite) -> tuple[Path, ValueSite]:
        """Return the position and the site of an argument, or of a random value inside it."""
        rng = self._rng
        value = program.at(path)
        while tag_of(value) and rng.random() < 0.7:
            if is_wrapper(value):
                path = (*path, len(value) - 1)
                value = value[-1]
            if is_container(value) and len(value) > 1:
                at = rng.randrange(1, len(value))
                site = site.inner(value, at)
            elif value[0] == MAKE and len(value) > 2:
                at = rng.randrange(2, len(value))
                site = _SIZE if value[1] in _SIZED else _PART
            else:
                break
            path = (*path, at)
            value = value[at]
        return path, site

    def _changed(self, value: Value, site: ValueSite, draft: Draft, sample: KnownProgram) -> Value:
        rng = self._rng
        scalars = self._scalars
        kind = type(value)
        tag = tag_of(value)
        way = rng.random()
        is_part = site in (_PART, _SIZE)
        if tag == CALLBACK:
            return draft.stand_ins.callback(site)
        if not is_part and (way < 0.2 or (site.is_option and kind is str and way < 0.95)):
            return draft.value(site)
        if not is_part and way < 0.33 and (alike := self._alike(value, site, sample)):
            return rng.choice(alike)
        if kind in (bool, int, float, str) or tag in (BYTES, FILE):
            return self._scalar(value)
        if is_container(value) and len(value) < MOST_ITEMS:
            return self._container(value, site, draft)
        if tag == MAKE and (other := scalars.standard(value[1])):
            return other
        return value if is_part else draft.value(site)

    def _scalar(self, value: Value) -> Value:
        """Return another boolean, number or text, or other bytes or contents of a file."""
        if type(value) is bool:
            return not value
        if type(value) is int:
            return self._scalars.integer(value)
        if type(value) is float:
            return self._scalars.real(value)
        if type(value) is str:
            return self._scalars.other_text(value)
        text = self._scalars.other_text(value[-1] or "")
        return [*value[:-1], text.encode("latin-1", "ignore").decode("latin-1")]

    def _alike(self, value: Value, site: ValueSite, sample: KnownProgram) -> list[Value]:
        """Return other values of the program, because arguments often have to match."""
        step = self._rng.choice(sample.program.steps)
        parts = (part for _, given in step.slots() for _, part in within(given))
        plain = [part for part in parts if not has_references(part)]
        # A stand-in suits only the parameter for which it was made.
        plain = [part for part in plain if tag_of(part) not in (CALLBACK, SUBCLASS)]
        if site.is_open:
            return plain
        return [
            part for part in plain if (type(part), tag_of(part)) == (type(value), tag_of(value))
        ]

    def _container(self, value: Value, site: ValueSite, draft: Draft) -> Value:
        rng, (tag, *flat) = self._rng, value
        width = 2 if tag == DICT else 1
        items = [flat[at : at + width] for at in range(0, len(flat), width)]
        at = rng.randrange(len(items) or 1)
        way = rng.random()
        if way < 0.3 or not items:
            new = [draft.value(site.child(KEY if tag == DICT else ITEM))]
            if tag == DICT:
                new.append(draft.value(site.inner([DICT, *new], 2)))
            items.insert(rng.choice((at, len(items))), new)
        elif way < 0.42:
            items = []
        elif way < 0.5:
            items = [items[at]]
        elif way < 0.62:
            del items[at]
        elif way < 0.74:
            items.insert(rng.randint(0, len(items)), items[at])
        elif way < 0.82:
            rng.shuffle(items)
        elif tag == DICT:  # a value moves to another key
            items[at] = [draft.value(site.child(KEY)), items[at][1]]
        elif way < 0.87:
            items *= rng.choice((2, 3, 12))
        elif way < 0.92 and (site.is_open or site.child(ITEM).is_open):
            items[at] = [[tag, *items[at]]]
        elif way < 0.96 and all(type(item) is int for item in flat):
            return [MAKE, f"builtins:{tag}", self._scalars.standard("builtins:range")]
        else:
            return draft.value(site)
        return [tag, *(part for item in items for part in item)]

    def _with_call(self, sample: KnownProgram, *, is_last: bool = True) -> KnownProgram:
        """Add a call that takes one of the results, at the end or before a later step."""
        rng = self._rng
        knowledge = self._knowledge
        steps = sample.program.steps
        end = min(len(steps), len(sample.kinds))
        usable = end if is_last else end - 1
        own = [at for at in range(usable) if knowledge.of_class(sample.kinds[at])]
        if not (end and (is_last or own)) or len(steps) > MOST_STEPS:
            return sample
        index = end - 1
        if own and (not is_last or rng.random() < 0.85):
            index = rng.choice(own)
        kind = sample.kinds[index]
        methods = knowledge.of_class(kind)
        takers = knowledge.takers.get(kind, {})
        is_inside = index + 1 < end and (not is_last or rng.random() < 0.45)
        at = rng.choice((end - 1, rng.randint(index + 1, end - 1))) if is_inside else end
        if methods and (is_inside or not takers or rng.random() < 0.8):
            if at < len(steps):  # only a call that changes the object matters to the later steps
                methods = [method for method in methods if _may_change(method)] or methods
            known = rng.choice(methods)
            slot = 0
        elif takers:
            known, slot = rng.choice([*takers.items()])  # type: ignore[assignment]
        else:
            return sample
        if not (self.is_whole or known in self._targets or at < len(steps)):
            return sample
        draft = self.draft(sample, at)
        draft.call(known, {slot: [REF, index]})
        if at == end:
            return _trimmed(KnownProgram(Program(draft.steps), draft.kinds))
        kinds = [*draft.kinds, *sample.kinds[at:]]
        return KnownProgram(sample.program.inserted(at, draft.steps[at:]), kinds)

    def _rearranged(self, sample: KnownProgram) -> KnownProgram:
        program, kinds = sample
        at = self._rng.randrange(len(program.steps))
        if self._rng.random() < 0.5 and at < len(kinds) and len(kinds) < MOST_STEPS:
            to = self._rng.randint(at + 1, len(kinds))
            to = min(to, len(program.steps))
            return KnownProgram(
                program.inserted(to, [program.steps[at]]), [*kinds[:to], kinds[at], *kinds[to:]]
            )
        if len(program.steps) == 1 or any(at in references(step) for step in program.steps):
            return sample
        kept = [index for index in range(len(program.steps)) if index != at]
        return KnownProgram(
            program.only(kept), [kinds[index] for index in kept if index < len(kinds)]
        )


def _may_change(known: KnownCallable) -> bool:
    is_query = known.returns and all(kind in (str, bool, bytes) for kind in known.returns)
    return known.member.kind != GET and not is_query


def _joined(
    sample: KnownProgram, index: int, draft: Draft, path: Path, value: Value
) -> KnownProgram:
    """Return a program with a new value, and with the steps that the draft has added for it."""
    program = sample.program
    added = draft.steps[index:]
    if not added:
        changed = KnownProgram(program.with_value(path, value), sample.kinds)
        return _trimmed(changed) if tag_of(value) == REF else changed
    program = program.inserted(index, added).with_value((index + len(added), *path[1:]), value)
    return _trimmed(KnownProgram(program, [*draft.kinds, *sample.kinds[index:]]))


def _trimmed(sample: KnownProgram) -> KnownProgram:
    """Return a program without the steps on which its last one does not depend."""
    kept = sample.program.needed_for(len(sample.program.steps) - 1)
    kinds = [sample.kinds[index] for index in kept if index < len(sample.kinds)]
    return KnownProgram(sample.program.only(kept), kinds)
