"""Lets a state machine get new rules, while the test cases that users have stored keep replaying.

A stored test case selects rules and values by their positions, so any new rule changes its meaning.
A revised machine therefore marks its test cases, and names the machine that replays the others:

- Its only `initialize` rule takes `data=st.data()`, and begins with `mark(data)`.
- Its class attribute `former` is the machine class with the old rules and their old strategies.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from hypothesis import strategies as st

FORMER: Final = "former"
"""The name of that class attribute."""
_MARK: Final = st.binary(max_size=0)
_POSITION: Final = 1
"""The position of the mark among the choices. The first one begins a step."""


def mark(data: st.DataObject) -> None:
    """Draw the choice that no former machine draws at this position."""
    data.draw(_MARK)


def is_former(choices: Sequence[object]) -> bool:
    """Return whether a former machine has stored these choices.

    >>> is_former([False, 0, 3]), is_former([False, b"", 3]), is_former([])
    (True, False, False)
    """
    return len(choices) > _POSITION and not isinstance(choices[_POSITION], bytes)
