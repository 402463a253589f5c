"""Names the code under test in a script, and states which of its errors are deliberate."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.value_code import class_name
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import ALIAS, UNLESS_REJECTED, Setting

_UNLESS_REJECTED: Final = '''\
@contextlib.contextmanager
def unless_rejected():
    """Accept an error that is raised on purpose, but no accident."""
    try:
        yield'''
_ALLOWED: Final = """
    except ({names},):
        pass"""
_ALLOWED_ASSERTIONS: Final = """
    except ({names},) as error:
        if isinstance(error, AssertionError) and not error.__traceback__.tb_next.tb_next:
            raise  # it is the test's own assertion"""
# This restates `rejections.Rejections` for a test, which must run without fuzzfarm.
_RAISED: Final = """
    except Exception as error:
        last = error.__traceback__
        while last.tb_next:
            last = last.tb_next
        raiser = last.tb_frame.f_globals["__name__"].partition(".")[0]
        definer = type(error).__module__.partition(".")[0]
        is_raise = last.tb_frame.f_code.co_code[last.tb_lasti] == dis.opmap["RAISE_VARARGS"]
        is_own = definer in {own} or (raiser in {own} and is_raise)
        is_for_input = isinstance(error, ValueError) or definer not in sys.stdlib_module_names
        if isinstance(error, AssertionError) or not (is_own or definer == raiser and is_for_input):
            raise"""


def rejecting(packages: Iterable[str] = (), classes: Iterable[type] = ()) -> Setting:
    """Return a setting in which some classes are rejections, and the errors of some packages."""
    imports: list[str] = []
    kinds = [*dict.fromkeys(classes)]
    names = ", ".join(_imported(kind, imports) for kind in kinds)
    own = sorted({name.partition(".")[0] for name in packages})
    helper = _UNLESS_REJECTED
    if issubclass(AssertionError, tuple(kinds)):
        helper += _ALLOWED_ASSERTIONS.format(names=names)
    elif not own:
        return Setting(imports, rejecting=f"contextlib.suppress({names})")
    elif kinds:
        helper += _ALLOWED.format(names=names)
    if own:
        helper += _RAISED.format(own=literal(own))
    return Setting(imports, definitions=[helper], rejecting=UNLESS_REJECTED)


def _imported(kind: type, imports: list[str]) -> str:
    """Return the name of an exception class, which may be as plain as `error`, and import it."""
    found: list[str] = []
    name = class_name(kind, found)
    if not found:
        return name
    imports += (f"{line} as {ALIAS}{name.partition('.')[0]}" for line in found)
    return f"{ALIAS}{name}"


@dataclasses.dataclass(frozen=True, slots=True)
class Spelling:
    """The way in which a script names the user's code."""

    code: Code

    @property
    def qualname(self) -> str:
        """The name of the code in a script. `scripts.without_aliases` shortens it in the end."""
        return f"{ALIAS}{self.code.name.qualname}"

    @property
    def function(self) -> str:
        """The dotted name, for the title of a finding."""
        return f"{self.code.name.module}.{self.code.name.qualname}"

    @property
    def imports(self) -> tuple[str, ...]:
        """The statement that imports the code."""
        name, _, _ = self.code.name.qualname.partition(".")
        return (f"from {self.code.name.module} import {name} as {ALIAS}{name}",)

    def setting(
        self,
        imports: Sequence[str] = (),
        statements: Sequence[str] = (),
        definitions: Sequence[str] = (),
    ) -> Setting:
        """Return the setting of a script that calls the code."""
        deliberate = rejecting(*self.code.deliberate_errors())
        return deliberate.extended([*self.imports, *imports], statements, definitions)

    def bound(self) -> str:
        """Return the callable. A method gets a new instance."""
        if not self.code.is_method:
            return self.qualname
        owner, _, method = self.qualname.rpartition(".")
        return f"{owner}().{method}"
