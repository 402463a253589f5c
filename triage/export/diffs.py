"""Writes changes of files as patches that `git apply` and `patch -p1` accept.

A patch applies only with the exact bytes of the lines around a change. Those lines can be neither
masked nor escaped, so a patch has fewer of them if one is unfit for a log.
"""

from __future__ import annotations

import difflib
import io
import re
import sys
from typing import Final

from fuzzfarm.targets.support import escaping, output_streams
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published

_CONTEXT_LINES: Final = (3, 2, 1)
"""Without any context, Git would add the new lines at the end of the file."""
_CONTROL: Final = r"[\x00-\x08\x0e-\x1f\x7f-\x9f]"
_UNFINISHED: Final = b"\n\\ No newline at end of file\n"


def difference(name: bytes, old: bytes, new: bytes) -> bytes:
    """Return the unified diff of one file."""
    before, after = (io.BytesIO(content).readlines() for content in (old, new))
    labels = _label(b"a/" + name), _label(b"b/" + name)
    for context in _CONTEXT_LINES:
        lines = difflib.diff_bytes(difflib.unified_diff, before, after, *labels, n=context)
        patch = b"".join(line if line.endswith(b"\n") else line + _UNFINISHED for line in lines)
        if not _hazard(patch):
            break
    return patch


def print_patch(patch: bytes) -> None:
    """Show a patch on a terminal, or else write its exact bytes to stdout.

    Raise FarmError if those are unfit for a log, which cannot be distinguished from another pipe.
    """
    if sys.stdout.isatty():
        sys.stdout.write(patch.replace(b"\r\n", b"\n").decode("utf-8", "backslashreplace"))
        return
    if hazard := _hazard(patch):
        raise FarmError(
            f"the patch is not printed, because a line next to a change has {hazard}: "
            "write it to a file with --output"
        )
    sys.stdout.flush()
    output_streams.unguarded(sys.stdout).buffer.write(patch)


def _hazard(patch: bytes) -> str:
    """Return the kind of content in a patch that must not reach a log, or else ""."""
    text = patch.decode("utf-8", "replace").replace("\r", "\n")
    if any(published(reading) != reading for reading in (text, patch.decode("latin-1"))):
        return "a secret"
    if re.search(_CONTROL, text):
        return "a control character"
    return "a command of a CI system" if escaping.without_commands(text) != text else ""


def _label(path: bytes) -> bytes:
    """Return a path for the header. `patch` needs quotes, or a tab after a name with spaces."""
    escaped = re.sub(rb'[\x00-\x1f\x7f"\\]', lambda found: b"\\%03o" % ord(found[0]), path)
    if escaped != path:
        return b'"' + escaped + b'"'
    return path + b"\t" if b" " in path else path
