"""Machinery of `Wire` checks: dialogs as files, and boofuzz in a process of its own."""

from __future__ import annotations

from typing import Final

BOOFUZZ: Final = "boofuzz>=0.4.2,<0.5"
"""Requirement of every `Wire` check, whatever its subject needs."""
EXTRA: Final = "pip install 'fuzzfarm[wire]'"
"""Way to get it."""
