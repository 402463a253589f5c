"""Fault schedules, whose text form is the input of a cluster's crash.

    seed 7
    1.0 partition n1 | n2 n3
    4.5 kill n2
    6.0 start n2
    9.0 end

Every subset of the steps is a valid schedule, because a step that does not apply is skipped. At
`end` the cuts are removed, and the nodes that are paused or down come back.
"""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.text_encoding import text_of

FAULT_ACTIONS: Final = ("kill", "stop", "pause", "wipe", "partition", "one-way", "join", "leave")
"""The actions that count as faults. `wipe` kills a node if necessary, and empties its folder."""
REPAIRS: Final = ("start", "resume", "heal")
LEADER: Final = "leader"
"""A node name that stands for the current leader, or for the first node if none is known."""
OTHERS: Final = "others"
"""A name in one group of a cut that stands for all nodes outside the other group."""
CUTS: Final = ("partition", "one-way")
"""The actions that need network namespaces."""
REPAIR_OF: Final = {
    **dict.fromkeys(("kill", "stop", "wipe"), "start"),
    **dict.fromkeys(CUTS, "heal"),
    "pause": "resume",
}
LONGEST_S: Final = 300.0
_NODE: Final = re.compile(rf"n[1-9]\d{{0,2}}|{LEADER}")


@dataclasses.dataclass(frozen=True, slots=True)
class Step:
    """One action, at the seconds since the cluster first became healthy."""

    time_s: float
    action: str
    nodes: tuple[str, ...] = ()
    """The nodes to act on. For `start` and `resume`, none means all to which that applies."""
    targets: tuple[str, ...] = ()
    """The second group of a cut. With `one-way`, it receives nothing from `nodes`."""

    def __str__(self) -> str:
        """Return the step's line in the text form."""
        groups = (*self.nodes, "|", *self.targets) if self.targets else self.nodes
        return " ".join((str(round(float(self.time_s), 3)), self.action, *groups))


@dataclasses.dataclass(frozen=True, slots=True)
class Schedule:
    """The steps of one trial, the time at which it heals, and the seed of its workload."""

    steps: tuple[Step, ...]
    end_s: float
    seed: int = 0
    expected: str = ""
    """The failure that a replay reports if the trial has several."""

    @property
    def faults(self) -> tuple[Step, ...]:
        """The steps that are not repairs."""
        return tuple(step for step in self.steps if step.action in FAULT_ACTIONS)

    def __str__(self) -> str:
        """Return the text form."""
        lines = (f"seed {self.seed}", *self.steps, Step(self.end_s, "end"))
        last = f"expect {self.expected}\n" if self.expected else ""
        return "".join(f"{line}\n" for line in lines) + last


def read(data: bytes) -> Schedule:
    """Return the schedule in a file. Raise FarmError, naming the line, if it is malformed."""
    try:
        text = text_of(data)
    except ValueError as error:
        raise FarmError(f"the schedule cannot be read: {error}") from None
    return parse(text)


def parse(text: str) -> Schedule:
    """Return the schedule for a text. Raise FarmError, naming the line, if it is malformed."""
    seed, expected, steps = 0, "", []
    for number, line in enumerate(text.split("\n"), 1):
        words = re.split("#|//", line)[0].replace("|", " | ").split()
        try:
            if re.fullmatch(r"seed \d+", " ".join(words)):
                seed = int(words[1])
            elif line.lstrip().startswith("expect "):
                expected = line.lstrip().removeprefix("expect ").strip()
            elif words:
                steps.append(_step(words))
        except ValueError as error:
            raise FarmError(f"line {number} of the schedule, {line[:60]!r}: {error}") from None
    steps.sort(key=lambda step: (step.time_s, step.action == "end"))
    if not steps or [step for step in steps if step.action == "end"] != steps[-1:]:
        raise FarmError("a schedule needs one last step such as `9.0 end`, after all others")
    return Schedule(tuple(steps[:-1]), steps[-1].time_s, seed, expected)


def _step(words: list[str]) -> Step:
    if not words[1:] or not re.fullmatch(r"\d+(\.\d*)?", words[0]):
        raise ValueError("write the seconds, an action and its nodes, as in `4.5 kill n2`")
    time_s, action, names = float(words[0]), words[1], words[2:]
    if time_s > LONGEST_S:
        raise ValueError(f"a schedule may last at most {LONGEST_S:g} seconds")
    if action not in (*FAULT_ACTIONS, *REPAIRS, "end"):
        raise ValueError(f"use one of {', '.join((*FAULT_ACTIONS, *REPAIRS))} or end")
    targets: list[str] = []
    if action in CUTS:
        if "|" not in names[1:-1]:
            raise ValueError(f"write two groups, as in `{action} n1 | {OTHERS}`")
        names, targets = names[: names.index("|")], names[names.index("|") + 1 :]
    elif not names and action in FAULT_ACTIONS and action != "join":
        raise ValueError(f"name a node, as in `{action} n1`")
    if not all(
        map(_NODE.fullmatch, (it for it in (*names, *targets) if it != OTHERS or not targets))
    ):
        raise ValueError(f"the nodes are called n1, n2 and so on, or {LEADER}")
    return Step(time_s, action, tuple(names), tuple(targets))
