"""The oracle of `--inverse`: a second function undoes what the function does."""

from __future__ import annotations

import contextlib
import io
import re
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import names
from fuzzfarm.targets.frontends.pyfunction.callee import Arguments, Callee
from fuzzfarm.targets.frontends.pyfunction.contents import Content, bytes_of
from fuzzfarm.targets.frontends.pyfunction.function import Function, rejections_of
from fuzzfarm.targets.frontends.pyfunction.oracles import values
from fuzzfarm.targets.frontends.pyfunction.oracles.snapshots import snapshot
from fuzzfarm.targets.frontends.pyfunction.probing import SAMPLES
from fuzzfarm.targets.frontends.pyfunction.rejections import ALLOWED
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.frontends.pyfunction.source_code import raised
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation, shown

_ENCODES: Final = re.compile(
    r"(?i)(?<!de)(?<!un)(encode|encrypt|escape|quote|compress|pack|serialize|marshal|dump)"
)
_FILE: Final = re.compile(r"^f[ph]?$|file|stream|^out")
_NOTHING: Final = object()


class RoundTrip:
    """A function and its inverse.

    A parser may lose details such as whitespace, so its result must survive being written and read
    again. An encoder must lose nothing, so the inverse must return its argument.
    """

    def __init__(self, function: Function, settings: FunctionSettings) -> None:
        """Import the inverse. Raise FarmError if it cannot take the function's result."""
        self.function = function
        self.inverse = Callee(names.required(settings.inverse), makes_instance=False)
        self._rejections = rejections_of(self.inverse, settings)
        plan, parameters = function.plan, self.inverse.parameters
        encodes = [bool(_ENCODES.search(it.attribute)) for it in (function.callee, self.inverse)]
        self.is_encoder = plan.main is None or encodes == [True, False]
        self.subject = plan.main or plan.parameters[0]
        """The parameter whose value makes the round trip."""
        required = [it for it in parameters[1:] if it.is_required]
        others = {it.name: it for it in plan.parameters if it is not self.subject}
        self.shared = {it: others[it.name] for it in required if it.name in others}
        """The further parameters of the inverse that get the same value as the function's."""
        files = (it for it in required if it not in self.shared and _FILE.search(it.name))
        self.file = next(files, None)
        """The parameter with the file to which the inverse writes, if it has one."""
        if not parameters or any(it is not self.file and it not in self.shared for it in required):
            raise FarmError(
                f"--inverse {self.inverse.name} cannot be called with only the result of "
                f"{function.callee.name}: name a function that takes one argument"
            )
        self.file_class = self._probed_file_class()

    def check(self, arguments: Arguments, value: Any) -> None:
        """Raise Violation unless the function's result for the arguments makes the round trip."""
        back = self._inverted(arguments, value)
        if back is _NOTHING:
            return
        if self.is_encoder:
            self._require_argument(arguments[self.subject], value, back)
        else:
            self._require_value(arguments, value, back)

    def inverse_arguments(self, arguments: Arguments, value: Any, file: Any) -> Arguments:
        """Return the arguments with which the inverse is called."""
        first, *others = self.inverse.parameters
        given = {it: arguments.get(own) for it, own in self.shared.items()}
        return {first: value} | {it: given.get(it, file) for it in others if it.is_required}

    def _probed_file_class(self) -> type[io.StringIO | io.BytesIO]:
        """Return the class of the file that the inverse writes to: binary, unless that fails."""
        plan = self.function.plan
        for sample in (b"{}", b"", *SAMPLES) if self.file is not None else ():
            try:
                arguments = plan.decode(sample) or {}
                value = self.function.callee.call(arguments)
            except (Exception, SystemExit):  # the next sample may be accepted
                continue
            try:
                self.inverse.call(self.inverse_arguments(arguments, value, io.BytesIO()))
            except Exception:  # fuzzing finds a real bug again, and reports it
                return io.StringIO
            return io.BytesIO
        return io.StringIO if any(form.is_text for form in plan.forms[:1]) else io.BytesIO

    def _inverted(self, arguments: Arguments, value: Any) -> Any:
        file = None if self.file is None else self.file_class()
        try:
            back = self.inverse.call(self.inverse_arguments(arguments, value, file))
        except (Exception, SystemExit) as error:  # everything else is raised again
            rejection = self._rejections.verdict(error)
            if rejection is None:
                raise
            if rejection.rule != ALLOWED:
                note("result", lambda: value)
                summary = "round trip: the inverse rejects a result of the function"
                raise Violation(summary, actual=raised(rejection)) from None
            remarks.reject(rejection)
            return _NOTHING
        return back if file is None else file.getvalue()

    def _require_argument(self, given: Any, value: Any, back: Any) -> None:
        if type(given) is Content:
            given = given.plain()
            if isinstance(back, str | bytes) and bytes_of(back) == bytes_of(given):
                return
        if not values.is_equal(given, back) and (what := _difference(given, back)):
            note("result", lambda: value)
            raise Violation(
                f"round trip: the inverse does not restore the argument, {what} differs",
                expected=given,
                actual=back,
            )

    def _require_value(self, arguments: Arguments, value: Any, written: Any) -> None:
        if not isinstance(written, str | bytes | bytearray):
            raise Violation(
                "round trip: the inverse returns neither text nor bytes", actual=written
            )
        data = written if isinstance(written, str) else bytes(written)
        content = Content(arguments[self.subject].form, data)
        note("the inverse returned", written)
        again = self.function.outcome(arguments | {self.subject: content})
        if again.rejection is not None:
            raise Violation(
                "round trip: the function rejects the output of its inverse",
                expected=value,
                actual=raised(again.rejection),
            )
        if values.is_equal(value, again.value):
            return
        # The inverse may have changed its argument, so the comparison needs new results.
        first, second = (self.function.outcome(arguments).value for _ in range(2))
        if values.is_equal(first, again.value):
            return
        if values.is_equal(first, second):
            what = _difference(first, again.value) or values.OBJECT
            # One NaN object equals itself inside a list, but not another NaN.
            if what != values.OBJECT or "nan" not in shown(first).lower():
                summary = f"round trip: the value changes, {what} differs"
                raise Violation(summary, expected=first, actual=again.value)
        # `==` is of no use for these results, but their written forms can be compared.
        rewritten = self._inverted(arguments, again.value)
        if rewritten != written and self._inverted(arguments, second) == written:
            raise Violation(
                "round trip: the value changes, its written form differs",
                expected=written,
                actual=rewritten,
            )


def _difference(one: Any, other: Any) -> str:
    with contextlib.suppress(RecursionError):
        return values.difference(snapshot(one), snapshot(other))
    return ""
