"""Explains the failures of the shipped cron libraries as the calls of a reduced test case."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, TypeVar

from fuzzfarm.targets.kit import reduction, writing
from fuzzfarm.targets.scheduler.checks import describe, match, next_and_prev, parse
from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.strict_grammar import ACCEPT, REFUSE, read
from fuzzfarm.targets.scheduler.explaining import right_times
from fuzzfarm.targets.scheduler.explaining.library_calls import (
    LIBRARIES,
    Library,
    Search,
    changed_fields,
)
from fuzzfarm.targets.scheduler.inputs.description_options import Wording
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Owed, Rejects, Returns
from fuzzfarm.targets.toolkit.scripts import Script

Case = Question | parse.ParseCase | describe.DescribeCase
Settings = TypeVar("Settings", Options, Wording)
_MOST_NAMED: Final = 2
_CHECKS: Final[Mapping[str, Callable[[Any, Cron], None]]] = {
    "parse": parse.check,
    "next": next_and_prev.check_next,
    "prev": next_and_prev.check_prev,
    "match": match.check,
    "describe": describe.check,
}


def assess(failed: FailedCase) -> Assessment | None:
    """Return the assessment, unless the check or the subject has no calls to show."""
    if failed.check not in _CHECKS or failed.subject.name not in LIBRARIES:
        return None
    if isinstance(failed.owed, Rejects):
        return Assessment(InputClass.MALFORMED)
    case = failed.attempt
    if isinstance(case, Question | tuple) and _verdict(case, failed.subject) == REFUSE:
        return Assessment(InputClass.MALFORMED)
    return Assessment()


def _verdict(case: Case, subject: Cron) -> str:
    """Return the strict grammar's verdict on the expression of a case."""
    if isinstance(case, Question):
        return read(case.text, subject.dialect, case.options).verdict
    text, settings = case
    options = settings if isinstance(settings, Options) else describe.TO_SPEAK
    return read(text, subject.dialect, options).verdict


def explain(failed: FailedCase) -> Explanation | None:
    """Return the calls of the simplest case that fails in the same way."""
    subject: Cron = failed.subject
    case = failed.attempt
    if not isinstance(case, Question | tuple):
        return None
    error = failed.error
    if same_failure.is_cheap(error):
        case, error = _reduced(case, failed)
    return _Writer(subject, LIBRARIES[subject.name](subject), error).explained(failed.check, case)


def _reduced(case: Case, failed: FailedCase) -> tuple[Case, BaseException]:
    """Return the simplest case with the same failure, and the error that it raises."""

    def error_of(candidate: Case) -> Exception | None:
        return same_failure.error_of(_CHECKS[failed.check], candidate, failed.subject)

    def simpler(current: Case) -> Iterator[Case]:
        if isinstance(current, Question):
            yield from _shorter_searches(current, failed)
            yield from _simpler_questions(current)
            return
        text: str = current[0]
        settings: Any = current[1]
        yield from ((text, plainer) for plainer in _plainer_settings(settings))
        yield from ((plainer, settings) for plainer in _plainer_expressions(text))

    case = reduction.smallest(
        case, simpler, lambda candidate: same_failure.is_same(error_of(candidate), failed.error)
    )
    return case, error_of(case) or failed.error


def _shorter_searches(question: Question, failed: FailedCase) -> Iterator[Question]:
    """Yield the question with fewer matches, and with a start at the last right one."""
    for count in range(1, question.count):
        yield dataclasses.replace(question, count=count)
    if question.count == 1 or failed.violation is None or failed.owed is not None:
        return
    if earlier := right_times.earlier_results(question, failed.subject, failed.check == "next"):
        start = earlier[-1]
        if question.start.tzinfo is not None:
            start = start.astimezone(question.start.tzinfo)
        yield dataclasses.replace(question, start=start, count=1)


def _simpler_questions(question: Question) -> Iterator[Question]:
    for options in _plainer_settings(question.options):
        yield dataclasses.replace(question, options=options)
    start = question.start
    for plainer in (
        start.replace(tzinfo=None, fold=0),
        start.replace(microsecond=0),
        start.replace(second=0),
        start.replace(minute=0),
    ):
        # A start that the clock skips would make the example doubtful.
        if instants.instants_of(plainer.replace(tzinfo=None), plainer.tzinfo):
            yield dataclasses.replace(question, start=plainer)
    for text in _plainer_expressions(question.text):
        yield dataclasses.replace(question, text=text)


def _plainer_settings(settings: Settings) -> Iterator[Settings]:
    defaults = type(settings)()
    for name in changed_fields(settings):
        yield dataclasses.replace(settings, **{name: getattr(defaults, name)})


def _plainer_expressions(text: str) -> Iterator[str]:
    """Yield an expression with a star in one field, or with a part of one list."""
    fields = text.split()
    for index, field in enumerate(fields):
        terms = field.split(",")
        plainer = ["*", *terms]
        if len(terms) > 2:
            plainer += (",".join(reduction.replaced(terms, at)) for at in range(len(terms)))
        for replacement in plainer:
            yield " ".join(reduction.replaced(fields, index, replacement))


@dataclasses.dataclass(frozen=True, slots=True)
class _Writer:
    """The writer of one failure's explanation."""

    subject: Cron
    library: Library
    error: BaseException

    def explained(self, check: str, case: Case) -> Explanation:
        """Return the explanation, which has no script if the calls have no short form."""
        if not isinstance(case, Question):
            text, settings = case
            if isinstance(settings, Options):
                return self._of_call(self.library.parse(text, settings), case)
            statements, call = self.library.describe(text, settings) or ((), None)
            return self._of_call(call, case, statements)
        if check == "match":
            return self._of_call(self.library.match(case), case)
        upwards = check == "next"
        parsing = self.library.parse(case.text, case.options)
        of_parsing = self._of_call(parsing, case)
        search = self.library.search(case, upwards)
        if isinstance(self.error, Violation):
            if self.error.owed is not None:
                return of_parsing
            return self._of_wrong_time(search, case, upwards)
        if same_failure.is_cheap(self.error):
            return dataclasses.replace(of_parsing, alternative=self._of_accident(search, case))
        if case.count > 1:  # any of the calls may be the one that hangs
            return self._explanation()
        return self._of_accident(search, case)

    def _explanation(self, owed: Owed | None = None, script: Script | None = None) -> Explanation:
        # The summary of a wrong answer names the direction of the search, and all that it needs.
        summary = self.error.summary if isinstance(self.error, Violation) else ""
        return Explanation(
            function=self.library.function,
            summary=summary,
            expected=owed.words if owed else "",
            needs=(summary,) if summary else (),
            script=script,
        )

    def _of_call(self, call: str | None, case: Case, statements: Sequence[str] = ()) -> Explanation:
        if isinstance(self.error, Violation):
            owed = self.error.owed
        else:
            is_valid = _verdict(case, self.subject) == ACCEPT
            owed = Answers(self.error, may_reject=not is_valid)
        if owed is None or call is None:
            return self._explanation()
        setting = self.library.setting().extended(statements=statements)
        return self._explanation(owed, writing.script(setting, {describe.RESULT: call}, owed))

    def _of_accident(self, search: Search | None, question: Question) -> Explanation:
        if search is None:
            return self._explanation()
        owed = Answers(self.error, may_reject=True)  # a search may also give up
        earlier, last = search.calls(question.count)
        steps = [*earlier, last]
        script = writing.script(self.library.setting(), "\n".join(steps), owed, shown=steps)
        return self._explanation(owed, script)

    def _of_wrong_time(
        self, search: Search | None, question: Question, upwards: bool
    ) -> Explanation:
        times = right_times.last_results(question, self.subject, upwards)
        if search is None or not times:
            return self._explanation()
        if question.start.tzinfo is None:
            times = [time.replace(tzinfo=search.naive_zone) for time in times]
        # Two times of one zone compare equal if only their offsets differ, unlike their texts.
        owed = Returns(tuple(map(str, times)))
        if len(times) > _MOST_NAMED:
            wording = f"'{times[0]}', or another time that the clock change allows"
            owed = dataclasses.replace(owed, wording=wording)
        earlier, last = search.calls(question.count)
        setting = self.library.setting().extended(statements=earlier)
        return self._explanation(owed, writing.script(setting, f"str({last})", owed))
