"""Lets a state machine get new rules, while the test cases that users have stored keep replaying.

Choices select rules and values by their positions. Crashes and kept inputs store their calls or
steps, so a new rule needs no revision: it changes only the meaning of corpus inputs.
The mark has room for two revisions, so add no third. A revised machine works like this:

- Its only `initialize` rule takes `data=st.data()`, and begins with `mark(data)`.
- Its class attribute `former` is the machine class with the old rules and their old strategies.
- That class sets `has_frozen_rules`, so that a change to its helpers is not taken for an edit.
"""

from __future__ import annotations

from typing import Final

from hypothesis import strategies as st

from fuzzfarm.targets.support.stored_choices import choices_from_bytes

_MARK: Final = st.binary(max_size=0)
_POSITION: Final = 1
"""The position of the mark among the choices. The first one begins a step."""


def mark(data: st.DataObject) -> None:
    """Draw the choice that no former machine draws at this position."""
    data.draw(_MARK)


def is_former(stored: bytes) -> bool:
    """Return whether a test case of a revised machine was stored by its former machine."""
    choices = choices_from_bytes(stored) or ()
    return len(choices) > _POSITION and not isinstance(choices[_POSITION], bytes)
