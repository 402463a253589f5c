"""A function that is ready to be fuzzed: its code, its arguments and its rejections."""

from __future__ import annotations

import dataclasses
from typing import Any, NamedTuple

from fuzzfarm.targets.frontends.pyfunction import probing
from fuzzfarm.targets.frontends.pyfunction.arguments import first_plan
from fuzzfarm.targets.frontends.pyfunction.callee import Arguments, Callee
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.rejections import Rejections
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.toolkit.remarks import Rejection


class FunctionOutcome(NamedTuple):
    """The result of a call, or its deliberate rejection."""

    value: Any = None
    rejection: Rejection | None = None


class Function:
    """A function with the plan for its arguments and the rules for its errors."""

    def __init__(self, name: Name, settings: FunctionSettings) -> None:
        """Import and probe the function. Raise FarmError if it cannot be fuzzed."""
        self.callee = Callee(name)
        self.rejections = rejections_of(self.callee, settings)
        # A flag may change the meaning of the input, of which the other function knows nothing.
        is_compared = bool(settings.inverse or settings.same_as)
        plan = first_plan(self.callee, varies_options=not is_compared)
        # With a root, the point is to see which files the text can name.
        self.plan = probing.probed(self.callee, plan, may_take_file_name=not settings.root)
        if is_compared:
            self.plan = dataclasses.replace(self.plan, forms=self.plan.forms[:1])

    def outcome(self, arguments: Arguments) -> FunctionOutcome:
        """Call the function. Any error that is not a deliberate rejection propagates."""
        try:
            return FunctionOutcome(self.callee.call(arguments))
        except (Exception, SystemExit) as error:  # everything else is raised again
            rejection = self.rejections.verdict(error)
            if rejection is None:
                raise
            return FunctionOutcome(None, rejection)


def rejections_of(callee: Callee, settings: FunctionSettings) -> Rejections:
    """Return the rules for a function's errors under the settings of a subject."""
    top = callee.name.module.partition(".")[0]
    own = settings.own
    own = own if any(name.partition(".")[0] == top for name in own) else (top,)
    return Rejections(callee, own, settings.allow, settings.only_allow)
