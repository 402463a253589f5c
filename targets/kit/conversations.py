"""Shows the failure of a server as commands with their replies, whatever its protocol is.

    mine: a wrong reply to GET, given RENAME
    mine> SET a 1
    OK
    mine> RENAME a a
    OK
    mine> GET a
    (nil)
    expected: "1"

A target names an `Explainer` in `Target.explainer`. Its `assess` returns `Assessment(rule=...)`,
and its `explain` returns `Conversation.explanation(...)`. Crashes with the same rule and the same
needs form one group. There are two ways to get the conversation:

- If the input is a list of steps, pass them to `shortest`, with a function that plays any of them.
- Otherwise let the check fill a conversation as it goes, and attach that to its violation as
  `facts`, or pass it to `attempts.record`. `FailedCase.facts` or `FailedCase.attempt` then has it.
"""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Final, TypeVar

from fuzzfarm.targets.kit.reduction import BUDGET, Reduction, shortest_story
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.same_failure import can_repeat, error_of
from fuzzfarm.targets.toolkit.scripts import SERVER_PROMPT, Step

MOST_STEPS: Final = 30
"""The number of steps beyond which the middle of a conversation is left out."""
LONGEST_REPLY: Final = 300
MOST_S: Final = 4.0
"""The wall-clock seconds after which no further candidate is played. A restart may be slow."""
Item = TypeVar("Item", bound=Hashable)


@dataclasses.dataclass(slots=True)
class Conversation:
    """The commands that clients have sent to one server, in the notation of its usual client."""

    server: str
    """The name of the server's entry, or its address."""
    steps: list[Step] = dataclasses.field(default_factory=list)
    expected: str = ""
    """The right outcome of the last command."""

    def add(self, command: str, reply: str = "", client: int | None = None) -> None:
        """Add a command with its reply. Give each client a number if there are several."""
        name = self.server if client is None else f"{self.server}[{client}]"
        self.steps.append(Step(f"{name}{SERVER_PROMPT}{command}", shortened(reply)))

    def comment(self, text: str) -> None:
        """Add a line that is no command, such as a pause or how often the failure occurs."""
        self.steps.append(Step("", f"# {text}"))

    def explanation(self, summary: str = "", needs: Iterable[str] = ()) -> Explanation:
        """Return the finding. See `Explanation` for the parameters."""
        steps = self.steps
        if len(steps) > MOST_STEPS:
            half = MOST_STEPS // 2
            gap = Step("", f"# {len(steps) - 2 * half:,} more steps")
            steps = [*steps[:half], gap, *steps[-half:]]
        return Explanation(
            function=self.server,
            summary=summary,
            expected=shortened(self.expected),
            needs=tuple(needs),
            conversation=tuple(steps),
        )


def shortened(reply: str) -> str:
    """Return a reply without its middle if it is long."""
    if len(reply) <= LONGEST_REPLY:
        return reply
    half = LONGEST_REPLY // 2
    return f"{reply[:half]} … {reply[-half:]}"


def shortest(
    failed: FailedCase,
    server: str,
    steps: Sequence[Item],
    play: Callable[[Sequence[Item], Conversation], object],
    variants: Callable[[tuple[Item, ...]], Iterable[Sequence[Item]]] = lambda _: (),
) -> tuple[tuple[Item, ...], Conversation] | None:
    """Return the fewest and simplest steps that give the same crash, with their conversation.

    `play` resets the server, sends the steps, adds them to the conversation, and raises what the
    check would raise. `variants` yields the steps with one of them simplified. Return None if even
    all steps do not fail again.
    """
    shown: dict[tuple[Item, ...], Conversation] = {}
    spent_s = 0.0

    def replay(candidate: tuple[Item, ...]) -> tuple[Item, ...] | None:
        nonlocal spent_s
        conversation = Conversation(server)
        began_s = time.monotonic()
        error = error_of(play, candidate, conversation)
        spent_s += time.monotonic() - began_s
        if error is None or not failed.is_repeated_by(error):
            return None
        shown[candidate] = conversation
        return candidate

    def cost(_candidate: tuple[Item, ...]) -> float:
        return BUDGET if spent_s > MOST_S else 1

    whole = tuple(steps)
    if not can_repeat(failed.error) or replay(whole) is None:
        return None
    if spent_s > MOST_S:
        return whole, shown[whole]
    fewest = shortest_story(Reduction(whole, replay, BUDGET, cost), variants)
    return fewest, shown[fewest]
