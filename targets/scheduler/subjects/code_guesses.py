"""Tests the meanings that the names of a scheduler's methods suggest, once one adds a job."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence

from fuzzfarm.targets.kit import accidents, guesses, sample_sessions
from fuzzfarm.targets.kit.guesses import Basis, Question
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.checks.operation_table import TABLE, SchedulerRow
from fuzzfarm.targets.scheduler.interface import ADDING
from fuzzfarm.targets.scheduler.subjects.code_methods import Method, with_partners
from fuzzfarm.targets.scheduler.subjects.code_samples import (
    FURTHER_SAMPLES,
    Fit,
    Story,
    sample_job,
    units_of,
)
from fuzzfarm.targets.scheduler.subjects.code_scheduler import Shape
from fuzzfarm.targets.toolkit.calls import Call, Ending


def confirmed(fit: Fit) -> Shape:
    """Return the shape without the guesses that samples contradict, and ask about those.

    Raise FarmError if no check can run without one of them.
    """
    return _Guesses(fit).confirmed()


class _Guesses:
    """The further samples of one scheduler."""

    def __init__(self, fit: Fit) -> None:
        self._trial, self._shape, self._known = fit
        self._code = fit.shape.code
        self._asked: list[tuple[str, Question]] = []

    def confirmed(self) -> Shape:
        if self._known == "add":
            self._confirm_expressions()
        self._confirm_removal()
        for operation in ADDING:
            if operation != self._known and operation in self._shape.methods:
                self._confirm_adding(operation)
        for row in TABLE.values():
            if row.keeps_running is not None and row.name in self._shape.methods:
                self._confirm_change(row)
        used = {method.name for method in self._shape.methods.values()}
        # A name such as `add_job` is tried for every kind of job, and needs to add only one.
        asked = {name: question for name, question in self._asked[::-1] if name not in used}
        for question in reversed(asked.values()):
            question.ask()
        return dataclasses.replace(self._shape, asked=(*self._shape.asked, *asked))

    def _confirm_expressions(self) -> None:
        """Raise FarmError unless the expression of a job has an effect on its runs."""
        if guesses.basis_of(self._code, "add") is not Basis.GUESSED:
            return
        usual = self._trial.story(self._shape, sample_job("add"))
        stories = []
        for expression in FURTHER_SAMPLES:
            story = self._trial.story(self._shape, sample_job("add", expression))
            if story.delays_s not in (None, usual.delays_s) or self._is_accident(story):
                return
            stories.append(story)
        name = self._shape.methods["add"].name
        raise Question(
            f"is {name}() meant to take a cron expression of five fields?",
            self._session(stories[0]),
            f'methods.add = "{name}"',
            f'set methods.add = "", or run `{self._code.adapter_command("scheduler")}`',
        ).as_error()

    def _confirm_removal(self) -> None:
        """Raise FarmError if a job goes on running after a method such as `cancel`."""
        name = self._shape.methods["remove"].name
        is_sure = name in TABLE["remove"].sure_names
        if is_sure or guesses.basis_of(self._code, "remove") is not Basis.GUESSED:
            return
        story = self._after("remove")
        if story.delays_s and max(story.delays_s) > 0:
            raise Question(
                f"is {name}() meant to remove a job? The job still runs.",
                self._session(story),
                f'methods.remove = "{name}"',
                "name the right method there",
            ).as_error()

    def _confirm_adding(self, operation: str) -> None:
        shape = self._shape
        fitted = self._trial.fitted(shape, operation)
        if fitted is not None and fitted.has_callbacks != shape.has_callbacks:
            # The checks count runs in one way, and only a tick's result can cover both kinds.
            fitted = self._trial.fitted(_by_results(shape), self._known)
            fitted = fitted and self._trial.fitted(fitted, operation)
        if fitted is not None:
            self._shape = fitted
            return
        method = shape.methods[operation]
        attempts = []
        for unit in units_of(method, operation, shape.form):
            candidate = _with_method(shape, operation, dataclasses.replace(method, unit=unit))
            attempts.append((candidate, self._trial.story(candidate, sample_job(operation))))
        # An accident is the best evidence, and an error for a wrong unit is the worst.
        candidate, story = max(
            attempts, key=lambda pair: (self._is_accident(pair[1]), pair[1].delays_s is not None)
        )
        is_shared = sum(other.name == method.name for other in shape.methods.values()) > 1
        is_crash = self._is_accident(story) and not is_shared
        if is_crash or self._basis(operation) is Basis.DECLARED:
            self._keep(operation, candidate)
        else:  # the loss of a kind of job that was shown is that of a trait
            self._leave_out(operation, story)

    def _confirm_change(self, row: SchedulerRow) -> None:
        operation = row.name
        if self._basis(operation) is not Basis.GUESSED:
            return
        story = self._after(operation)
        if self._is_accident(story):
            self._keep(operation, self._shape)
        elif story.delays_s is None or any(story.delays_s) != row.keeps_running:
            self._leave_out(operation, story)

    def _keep(self, operation: str, shape: Shape) -> None:
        """Keep an operation whose sample has failed, so that the check reports that."""
        self._shape = shape
        if self._basis(operation) is Basis.GUESSED:
            self._shape = dataclasses.replace(shape, unproven=(*shape.unproven, operation))

    def _leave_out(self, operation: str, story: Story) -> None:
        shape = self._shape
        name = shape.methods[operation].name
        is_answered = TABLE[operation].trait in self._code.contract.lacks
        if self._basis(operation) is Basis.GUESSED and not is_answered:
            session = self._session(story)
            question = guesses.about_method(operation, name, TABLE[operation].meaning, session)
            self._asked.append((name, question))
        methods = {key: method for key, method in shape.methods.items() if key != operation}
        self._shape = dataclasses.replace(shape, methods=with_partners(methods))

    def _basis(self, operation: str) -> Basis:
        return guesses.basis_of(self._code, operation, trait=TABLE[operation].trait)

    def _after(self, change: str) -> Story:
        """Return the runs of a sample job after an operation."""
        return self._trial.story(self._shape, sample_job(self._known), Action(change, job="a"))

    def _is_accident(self, story: Story) -> bool:
        return any(accidents.is_accident_of_guess(self._code, call) for call in story.made)

    def _session(self, story: Story) -> list[str]:
        life = self._shape.life
        made = [call for call in story.made if call.operation != life.closing]
        return sample_sessions.written(life, "scheduler", _with_one_tick(made, self._shape))


def _with_one_tick(made: Sequence[Call], shape: Shape) -> list[Call]:
    """Return the calls without the ticks, except the first that has an answer, or else the last."""
    own = [call for call in made if call.function is not list]
    ticks = [call for call in own if call.operation == shape.tick_name]
    answering = (call for call in ticks if call.ending is not Ending.RESULT or call.value)
    shown = next(answering, ticks[-1] if ticks else None)
    return [call for call in own if call is shown or call.operation != shape.tick_name]


def _by_results(shape: Shape) -> Shape:
    return dataclasses.replace(shape, ignores_callbacks=True, has_callbacks=False)


def _with_method(shape: Shape, operation: str, method: Method) -> Shape:
    return dataclasses.replace(shape, methods={**shape.methods, operation: method})
