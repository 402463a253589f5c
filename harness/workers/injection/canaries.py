"""The harmless texts that prove an injection when a dangerous call interprets them.

Each refers to a program, function, module or file named `NAME`, which does not exist. A detector
reports the name only in a position that data cannot have, so correct quoting never matches.
"""

from __future__ import annotations

import binascii
from typing import Final

from fuzzfarm.targets.support.platform import UNWRITABLE_FILE

NAME: Final = "fzmark"
CALL: Final = f"{NAME}()()"
"""Python code with two calls, because generated code may call a name from the input once."""
CLIMB: Final = f"../{NAME}/{NAME}"
"""A path with two names, because the code may join a base name to a folder that ends in `..`."""
EXISTING: Final = UNWRITABLE_FILE
"""A harmless file for code that opens only what exists, because `os.stat` raises no audit event."""
MARSHALLED: Final = b"a" + len(NAME).to_bytes(4, "little") + NAME.encode()
"""The name in the format of `marshal`, in a long form that `marshal.dumps` does not write."""


def _encoded(*texts: str) -> tuple[bytes, ...]:
    return tuple(text.encode() for text in texts)


SHELL: Final = _encoded(
    f"$({NAME})",
    f";{NAME} ",
    f"'$({NAME})'",
    f"`{NAME}`",
    f"'`{NAME}`'",
    f"\n{NAME} ",
    f"|{NAME} ",
    f"&{NAME} ",
    f"';{NAME} '",
    f'";{NAME} "',
    f"'\n{NAME} '",
    f"{NAME} ",
    NAME,
)
"""Commands for unquoted text and both kinds of quotes, with each separator that a filter may miss.
"""
CODE: Final = _encoded(
    CALL,
    f"(0).{CALL}",
    f"'+{CALL}+'",
    f'"+{CALL}+"',
    f"+{CALL}",
    f"x,{CALL}",
    f"{{{CALL}}}",
    f"'+(0).{CALL}+'",
    f'"+(0).{CALL}+"',
    f"\n{CALL}\n",
    f"x={CALL}#",
    f"'''+{CALL}+'''",
    f'"""+{CALL}+"""',
)
PATHS: Final = _encoded(
    CLIMB,
    f"/{CLIMB}",
    f"./{CLIMB}",
    f"/{NAME}",
    f"../../../{CLIMB}",
    f"x/../{CLIMB}",
    "/".join([".."] * 12) + EXISTING,
    EXISTING,
    CLIMB.replace("../", "....//"),
    CLIMB.replace("..", "%2e%2e"),
    CLIMB.replace("/", "\\"),
)
_PICKLES: Final = _encoded(f"c{NAME}\n{NAME}\n.", f"cbuiltins\n{NAME}\n.")
PICKLES: Final = (*_PICKLES, *(binascii.b2a_base64(it, newline=False) for it in _PICKLES))
YAML: Final = _encoded(f"!!python/object/apply:os.system [{NAME}]")
"""A document in YAML's notation for Python objects, which is its counterpart of a pickle."""
