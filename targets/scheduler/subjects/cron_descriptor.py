"""The adapter for cron-descriptor, which describes expressions in many languages."""

from __future__ import annotations

import contextlib
import dataclasses
import importlib
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.scheduler.checks.cron.dialects import DESCRIPTOR
from fuzzfarm.targets.scheduler.inputs.description_options import Wording
from fuzzfarm.targets.scheduler.interface import Cron, Options, Refused
from fuzzfarm.targets.scheduler.subjects.releases import release_of

_ERRORS: Final = ("FormatException", "MissingFieldException", "FormatError", "MissingFieldError")
"""The names that any release uses for the errors about an invalid expression."""


def subject() -> Cron:
    """Return the subject for the installed release of cron-descriptor."""
    import cron_descriptor

    adapter = _Adapter(cron_descriptor)
    return Cron(
        name="cron-descriptor",
        dialect=DESCRIPTOR,
        parse=adapter.parse,
        describe=adapter.describe,
        offers=frozenset({"wording"}),
        modules=("cron_descriptor",),
        release=adapter.release,
        package=cron_descriptor,
    )


def errors() -> tuple[type[Exception], ...]:
    """Return the documented errors of the installed release."""
    from cron_descriptor import Exception as classes

    return tuple(getattr(classes, name) for name in _ERRORS if hasattr(classes, name))


class _Adapter:
    """A wrapper that uses the options and errors that the installed release has."""

    def __init__(self, package: Any) -> None:
        self.release = release_of("cron-descriptor")
        self.package = package
        self.refusals = errors()
        self.validate: Callable[[str], object] = lambda _text: None
        with contextlib.suppress(ImportError):  # old releases have no validator
            module = importlib.import_module("cron_descriptor.ExpressionValidator")
            self.validate = module.ExpressionValidator().validate

    def parse(self, text: str, _options: Options) -> object:
        """Run the validator, ignoring its verdict, and then describe the whole expression."""
        with contextlib.suppress(*self.refusals):
            self.validate(text)
        return self.describe(text, Wording())

    def describe(self, text: str, wording: object) -> str:
        """Describe an expression. Raise Refused for the package's documented errors."""
        assert isinstance(wording, Wording)
        options = self.package.Options()
        for field in dataclasses.fields(wording):
            value = getattr(wording, field.name)
            if field.name == "casing_type":
                value = getattr(self.package.CasingTypeEnum, value)
            if hasattr(options, field.name) and field.name != "part":
                setattr(options, field.name, value)
        part = getattr(self.package.DescriptionTypeEnum, wording.part)
        try:
            made = self.package.ExpressionDescriptor(text, options)
            return str(made.get_description(part))
        except self.refusals as refused:
            raise Refused(f"{type(refused).__name__}: {refused}") from refused
