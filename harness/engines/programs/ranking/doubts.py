"""Ranks a program's failure: as a likely bug, as a possible bug with a reason, or as a rejection.

The rules are listed in docs/reference/python-code.md.
"""

from __future__ import annotations

import contextlib
import inspect
import re
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.harness.engines.programs.model.causes import features_of
from fuzzfarm.harness.engines.programs.model.knowledge import (
    Knowledge,
    KnownCallable,
    Place,
    Sample,
)
from fuzzfarm.harness.engines.programs.model.sites import (
    EMPTY,
    ITERATOR,
    is_container,
    is_large,
    model_of,
)
from fuzzfarm.harness.engines.programs.ranking.error_doubts import Failed, of_error
from fuzzfarm.harness.engines.programs.ranking.ranks import MISTAKES, REJECTED
from fuzzfarm.harness.engines.programs.ranking.value_doubts import is_new_text, of_type, of_value
from fuzzfarm.harness.failures.failure import Hang
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    MAKE,
    METHOD,
    REF,
    SET,
    Program,
    Step,
    tag_of,
)
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.toolkit.oracles import Violation

FAILS: Final = "fails"
WELL_TESTED: Final = 50
"""The number of recorded calls from which on it means something that a callable has none."""
SMALL: Final = 10
"""The number up to which any positive value of an option is ordinary."""
JUNK: Final = "some other text"
_DIGITS: Final = re.compile(r"\d{5}|\d[eE]\+?\d\d")
_EVERYWHERE: Final = ("__repr__", "__str__", "__eq__", "__ne__", "__len__", "__iter__", "__bool__")
"""The special methods that any code may call on any object."""


class Judge:
    """The rules, which compare a failing program with the tests."""

    def __init__(self, knowledge: Knowledge, runner: Runner, *, is_package: bool) -> None:
        self._knowledge, self._runner, self._is_package = knowledge, runner, is_package
        self.offered: set[str] = set()
        """The keys of the callables that are for users, whether or not they are documented."""

    def doubt(self, sample: Sample, error: BaseException) -> str:
        """Return "", `REJECTED` or a reason for the failure that the runner has just had."""
        steps, places = sample.program.steps, [*self._knowledge.places(sample)]
        if isinstance(error, Hang | MemoryError | OverflowError) and is_large(sample.program):
            return REJECTED
        reasons = [of_value(it, error) for it in places]
        if (
            isinstance(error, Violation) and sample.program.prop is None
        ):  # an injection, or --inverse
            return REJECTED if REJECTED in reasons else ""
        if not sample.has_finished:
            known = self._knowledge.of(steps[len(sample.kinds)])
            depth = len({it.f_code for it in self._runner.own_frames(error)})
            reasons += of_error(Failed(known, error, places, depth, steps[len(sample.kinds)]))
            reasons += [REJECTED] if self._is_shared(error) else []
            reasons += _of_history(sample.program, known) if isinstance(error, MISTAKES) else ()
        reasons.append(self._of_restriction(sample.program))
        texts = (it.value for it in places if type(it.value) is str)
        if isinstance(error, Hang | MemoryError) and any(map(_DIGITS.search, texts)):
            reasons.append("it needs a huge number")
        if self._is_package:
            reasons += (it for step in steps for it in self._of_callable(self._knowledge.of(step)))
            reasons += filter(None, map(self._of_bare_call, steps[:-1]))
            reasons += (self._of_novelty(it, sample.program) for it in places)
            given = [
                it
                for it in places
                if it.path[0] == len(steps) - 1 and it.value is not it.site.default
            ]
            if not (given or sample.has_finished) and steps[-1].kind == CALL:
                reasons.append("the call has no arguments, and may need some, or another system")
        return REJECTED if REJECTED in reasons else next(filter(None, reasons), "")

    def of_input(self, sample: Sample) -> str:
        """Return "", `REJECTED` or a reason for which no caller may run this program."""
        steps = sample.program.steps if self._is_package else ()
        reasons = (it for step in steps for it in self._of_callable(self._knowledge.of(step)))
        return self.of_arguments(sample) or next(reasons, "")

    def of_arguments(self, sample: Sample) -> str:
        """Return "", `REJECTED` or a reason for which no caller may pass a program's values."""
        reasons = []
        for place in self._knowledge.places(sample):
            known = self._knowledge.of(sample.program.steps[place.path[0]])
            # If no call returns any more, the types that have returned say nothing.
            error = TypeError() if known.returns else ValueError()
            is_shown = bool(place.site.kinds) and not place.site.is_open
            doubt = of_type(place, error)
            if doubt and tag_of(place.value) == MAKE and place.value[1] == ITERATOR:
                is_hinted = any(it is not Any for it in place.site.members)
                reasons.append(REJECTED if is_hinted else "no test passes an iterator there")
            else:
                reasons.append(REJECTED if doubt and is_shown else of_value(place, error))
        return REJECTED if REJECTED in reasons else next(filter(None, reasons), "")

    def _of_novelty(self, place: Place, program: Program) -> str:
        """Return a doubt about a new value that configures a call, instead of being its data."""
        (index, *_), value, kind, site = place
        step, root = program.steps[index], site.root
        known = self._knowledge.of(step)
        if site.knows(value) or tag_of(value) == REF or kind is bool or not known.recorded:
            return ""
        is_constructor = isinstance(known.member.function, type)
        if program.prop is not None:
            is_read = step.name in (program.prop.subject, *program.prop.partners)
            is_part = kind is str and not (site.has_prose and value.strip())
            is_unchecked = is_part and not known.rejects_with and (is_constructor or not is_read)
            return f"{step.attribute} does not check {root.name}" if is_unchecked else ""
        if is_constructor and index < len(program.steps) - 1 and is_container(value):
            return f"no test constructs {step.attribute} with such a {kind.__name__}"
        is_small = kind in (int, float) and (
            0 < value <= SMALL or site.lowest <= value <= site.highest
        )
        is_setting = root.default is not EMPTY and not root.is_main and not is_small
        return f"no test has this value for {root.name}" if is_setting else ""

    def _of_restriction(self, program: Program) -> str:
        """Return a doubt if a container refuses on purpose what the standard one takes."""
        step, runner = program.steps[-1], self._runner
        is_modelled = program.prop is not None and program.prop.kind in (
            properties.CONTENTS,
            properties.RESULT,
        )
        is_lookup = isinstance(runner.error, LookupError) or step.attribute in ("remove", "index")
        # Python's own complaint about a call means that the signatures differ.
        is_meant = runner.rejection is not None and runner.rejection.rule != rejections.NATIVE
        is_refused = is_modelled and is_meant and not is_lookup
        return f"{step.attribute} may restrict its arguments on purpose" if is_refused else ""

    def _of_bare_call(self, step: Step) -> str:
        recorded = [it.program.steps[-1] for it in self._knowledge.of(step).recorded]
        is_bare = step.kind == CALL and not (step.arguments or step.keywords)
        is_new = is_bare and recorded and all(it.arguments or it.keywords for it in recorded)
        return f"every test passes arguments to {step.attribute}" if is_new else ""

    def _of_callable(self, known: KnownCallable) -> Iterator[str]:
        """Yield the reasons for which users may not be meant to make a call."""
        member, is_tested = known.member, known.signature.is_tested
        qualname, documented = member.name.partition(":")[2], self._knowledge.documented
        if member.kind == SET and not is_tested:
            yield f"no test assigns to {qualname}"
        if qualname.endswith("__") and not (
            is_tested or qualname.endswith(_EVERYWHERE) or model_of(member.owner or object)
        ):
            yield f"no test uses {qualname}"
        if member.function is None or qualname.endswith("__") or member.key in self.offered:
            return
        has_docstring = bool(inspect.getdoc(member.function))
        names = {member.name.partition(":")[0], qualname.partition(".")[0]}
        is_plain = has_docstring and is_tested and member.owner is not None
        is_offered = is_plain if documented else has_docstring or is_tested
        if not (member.is_exported or names & documented or is_offered):
            yield f"the package neither exports nor documents {qualname}"
        if documented and not has_docstring and self._is_helper(known):
            yield f"the package does not document {qualname}"
        is_bare = isinstance(member.function, type) and not known.signature.required
        if (
            not is_tested
            and self._knowledge.recorded >= WELL_TESTED
            and (is_bare or not (has_docstring and member.is_exported))
        ):
            yield f"no test calls {qualname}"

    def _is_helper(self, known: KnownCallable) -> bool:
        """Return whether a method is not in the manual, in a class whose others have docstrings."""
        member = known.member
        if member.kind != METHOD or member.owner is None or model_of(member.owner):
            return False
        others = (it.member for it in self._knowledge.of_class(member.owner))
        described = [bool(it.function.__doc__) for it in others if it.kind == METHOD]
        is_named = member.name.rpartition(".")[2] in self._knowledge.documented
        return not is_named and 3 * sum(described) > len(described)

    def of_text(
        self, program: Program, error: BaseException, answer: Callable[[Program], str]
    ) -> str:
        """Return the doubt that follows from the way in which the failing call treats other text.

        `answer` runs a program. A function that accepts any text must accept this one, too.
        """
        places = self._knowledge.places(Sample(program, []))
        texts = [*filter(is_new_text, places)]
        for path, value, *_ in texts:
            program = program.with_value(path, [*value[:-1], JUNK] if tag_of(value) else JUNK)
        rule = answer(program) if texts else ""
        kind = type(error)
        is_usual = isinstance(error, ValueError | OverflowError) or kind.__module__ != "builtins"
        is_lookup = kind is KeyError and program.steps[-1].key not in self.offered
        if rule in (rejections.DEPENDENCY, rejections.NATIVE) or (rule == FAILS and is_lookup):
            return "it needs malformed input, and the call checks no input itself"
        is_expected = rule and is_usual and not kind.__module__.startswith(rejections.TYPE_CHECKERS)
        return (
            f"{kind.__name__} may be the expected answer to malformed input" if is_expected else ""
        )

    def _is_shared(self, error: BaseException) -> bool:
        """Return whether the standard container fails in the same way."""
        runner = self._runner
        step = runner.steps[len(runner.results)]
        if step.kind != METHOD:
            return False
        with contextlib.suppress(Exception):  # the object may be in any state
            receiver, *others = (runner.builder.build(it, runner.results) for it in step.arguments)
            if model := model_of(type(receiver)):
                method = getattr(model(receiver), step.attribute)
                try:
                    method(*others)
                except type(error):
                    return True
        return False


def _of_history(program: Program, known: KnownCallable) -> Iterator[str]:
    """Yield a doubt if the tests make a call, but never on an object with these options."""
    tested = {it for sample in known.recorded for it in features_of(sample.program)}
    earlier = features_of(Program(program.steps[:-1])) if known.recorded else ()
    for name, *option in (it for it in earlier if it not in tested):
        if option:
            yield f"no test makes this call after {str(name).rpartition(':')[2]} with {option[0]}"
