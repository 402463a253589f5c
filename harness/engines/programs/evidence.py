"""The evidence that a worker for programs has on its callables and on their modules."""

from __future__ import annotations

import collections
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.engines.programs.search.session import ProgramSession
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.messages import Evidence
from fuzzfarm.targets.frontends.pyfunction.programs.api import Member
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls

IDLE_BATCHES: Final = 300
"""The number of batches in a row without any call after which a search has nothing left to do."""
MOST_NAMED: Final = 5
NOT_CALLED: Final = "no call was generated"


class CallEvidence:
    """The state of one worker. A callable that had to be left out does not count as tested."""

    def __init__(
        self, calls: Calls, session: ProgramSession, send: Callable[[Evidence], object]
    ) -> None:
        self._calls = calls
        self._send = send
        self._called = session.called
        self._left_out = session.knowledge.left_out
        # The constructor of a single method is only a means to call that method.
        self._targets = calls.targets[:1] if calls.is_single else calls.targets
        self._untested: dict[str, list[Member]] = {}
        """The modules without evidence, each with the callables that it defines or offers."""
        self._reasons: dict[str, str] = {}
        self._total = self._idle = 0

    def begin(self) -> None:
        """Report every public module of a package."""
        if not self._calls.settings.is_package:
            return
        broken = self._calls.api.unimportable
        offers = _members_by_module(self._calls)
        self._report({name: f"cannot be imported ({broken[name]})" for name in broken})
        self._report(self._calls.api.left_out)
        empty = (name for name, members in offers.items() if not members)
        self._report(dict.fromkeys(empty, "imported, and offers nothing to call"), is_tested=True)
        self._untested = {name: members for name, members in offers.items() if members}
        self.update()

    def update(self) -> None:
        """Report the modules that are tested by now, and the reasons that have changed."""
        # A timer may call this function again at any point, so no dictionary changes in place.
        modules = self._untested
        before = self._reasons
        tested = [name for name, members in modules.items() if self._has_tested(members)]
        self._report(dict.fromkeys(tested, "called"), is_tested=True)
        self._untested = {name: modules[name] for name in modules if name not in tested}
        reasons = {
            name: "; ".join(sorted({self._reason(member) for member in members}))
            for name, members in self._untested.items()
        }
        self._report({name: reasons[name] for name in reasons if reasons[name] != before.get(name)})
        self._reasons = reasons

    def uncalled(self) -> str:
        """Return the callables with the reasons if none of them is tested, and otherwise ""."""
        if self._has_tested(self._targets):
            return ""
        reasons = {member.name.replace(":", "."): self._reason(member) for member in self._targets}
        groups = _by_detail(reasons)
        return ", ".join(f"{_listed(names)} ({reason})" for reason, names in groups.items())

    def is_exhausted(self) -> bool:
        """Count a batch, and return whether nothing is left that the search can call."""
        before = self._total
        self._total = self._called.total()
        if self._total == before:
            self._idle += 1
        else:
            self._idle = 0
        is_all_left_out = all(member.name in self._left_out for member in self._targets)
        return is_all_left_out or self._idle >= IDLE_BATCHES

    def _has_tested(self, members: Iterable[Member]) -> bool:
        return any(
            member.key in self._called and member.name not in self._left_out for member in members
        )

    def _reason(self, member: Member) -> str:
        return self._left_out.get(member.name, NOT_CALLED)

    def _report(self, details: Mapping[str, str], *, is_tested: bool = False) -> None:
        for detail, names in _by_detail(details).items():
            self._send(Evidence(Owed.MODULE, tuple(names), is_tested, detail))


def _members_by_module(calls: Calls) -> dict[str, list[Member]]:
    """Return the callables that each public module defines or offers."""
    found: dict[str, list[Member]] = collections.defaultdict(list)
    by_object: dict[int, list[Member]] = collections.defaultdict(list)
    for member in calls.targets:
        top = member.function if member.owner is None else member.owner
        by_object[id(top)].append(member)
        definers = (thing.__module__ for thing in (top, member.function) if calls.api.is_own(thing))
        for name in {member.name.partition(":")[0], *definers}:
            found[name].append(member)
    for name, module in calls.api.modules:
        if not found[name]:  # it may offer only what is known under another module's name
            for key, thing in getattr(module, "__dict__", {}).items():
                if not key.startswith("_"):
                    found[name] += by_object.get(id(thing), ())
    return {name: found[name] for name, _ in calls.api.modules}


def _by_detail(details: Mapping[str, str]) -> dict[str, list[str]]:
    groups = collections.defaultdict(list)
    for name, detail in details.items():
        groups[detail].append(name)
    return groups


def _listed(names: Sequence[str]) -> str:
    shown = ", ".join(names[:MOST_NAMED])
    if len(names) > MOST_NAMED:
        shown += f" and {len(names) - MOST_NAMED} more"
    return shown
