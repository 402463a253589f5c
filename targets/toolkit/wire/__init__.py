"""Support for `Wire` checks: stored message sequences, and boofuzz in a separate process."""

from __future__ import annotations

from typing import Final

BOOFUZZ: Final = "boofuzz>=0.4.2,<0.5"
"""The requirement that every `Wire` check has in addition to those of its subject."""
EXTRA: Final = "pip install 'fuzzfarm[wire]'"
"""The command that installs boofuzz."""
