"""The layout of a stored input: the main argument as it is, and then optional further fields.

No marker is valid UTF-8, so no text contains one. Those of a measurement are in `large_growth`.
"""

from __future__ import annotations

import re
from typing import Final

FIELD: Final = b"\xfe\xffarg:"
"""The marker before the value of each further argument."""
_TOKEN: Final = re.compile(rb"\xfe\xff(?:arg|rep|big|num):|\w+|\s+|.", re.DOTALL)


def tokens(data: bytes) -> list[bytes]:
    """Split an input into markers, words, runs of whitespace and single bytes."""
    return _TOKEN.findall(data)
