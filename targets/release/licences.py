"""Normalizes the licences of distributions to SPDX expressions and checks them against a list."""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from packaging.licenses import InvalidLicenseExpression, canonicalize_license_expression

UNKNOWN: Final = "unknown"
_OF_CLASSIFIERS: Final[Mapping[str, str]] = {
    "Apache Software License": "Apache-2.0",
    "BSD License": "BSD-3-Clause",
    "GNU Affero General Public License v3": "AGPL-3.0-only",
    "GNU Affero General Public License v3 or later (AGPLv3+)": "AGPL-3.0-or-later",
    "GNU General Public License v2 (GPLv2)": "GPL-2.0-only",
    "GNU General Public License v2 or later (GPLv2+)": "GPL-2.0-or-later",
    "GNU General Public License v3 (GPLv3)": "GPL-3.0-only",
    "GNU General Public License v3 or later (GPLv3+)": "GPL-3.0-or-later",
    "GNU Lesser General Public License v2 or later (LGPLv2+)": "LGPL-2.0-or-later",
    "GNU Lesser General Public License v3 (LGPLv3)": "LGPL-3.0-only",
    "GNU Lesser General Public License v3 or later (LGPLv3+)": "LGPL-3.0-or-later",
    "ISC License (ISCL)": "ISC",
    "MIT License": "MIT",
    "Mozilla Public License 2.0 (MPL 2.0)": "MPL-2.0",
    "Python Software Foundation License": "PSF-2.0",
    "The Unlicense (Unlicense)": "Unlicense",
    "Zope Public License": "ZPL-2.1",
}
"""The SPDX name for the last part of each licence classifier."""
_SPELLINGS: Final = (
    (r"apache.*2(\.0)?.*", "Apache-2.0"),
    (r"(the )?mit( licen[cs]e)?", "MIT"),
    (r"(new |modified |3-clause )?bsd([ -]3([ -]clause)?)?( licen[cs]e)?", "BSD-3-Clause"),
    (r"(simplified |2-clause )bsd( licen[cs]e)?", "BSD-2-Clause"),
    (r"mpl[ -]?(v?2(\.0)?)?|mozilla public licen[cs]e.*", "MPL-2.0"),
    (r"psf.*|python software foundation.*", "PSF-2.0"),
    (r"isc( licen[cs]e)?", "ISC"),
)
"""The patterns of informal licence names, each with its SPDX name."""


def licence(expression: str, text: str, classifiers: Sequence[str]) -> str:
    """Return a distribution's licence as an SPDX expression, given the fields of its metadata."""
    for description in (expression, text):
        if description and (found := _canonical(description)):
            return found
    last = [one.rpartition(" :: ")[2] for one in classifiers if one.startswith("License ::")]
    names = [_OF_CLASSIFIERS[one] for one in last if one in _OF_CLASSIFIERS]
    return " OR ".join(dict.fromkeys(names)) or UNKNOWN


def _canonical(text: str) -> str:
    """Return the text as an SPDX expression, or an empty string for text such as a full licence."""
    plain = text.strip()
    for spelling, name in _SPELLINGS:
        if re.fullmatch(spelling, plain, re.IGNORECASE):
            return name
    try:
        return canonicalize_license_expression(plain)
    except InvalidLicenseExpression:
        return ""


def is_allowed(expression: str, allowed: Collection[str]) -> bool:
    """Return whether the allowed licences satisfy an SPDX expression.

    `A AND B` requires both licences, and `A OR B` requires one of them.
    """
    names = re.findall(r"[\w.+-]+(?: WITH [\w.+-]+)?", expression)
    licences = [name for name in names if name not in ("AND", "OR")]
    known = {name.casefold() for name in allowed}
    logic = expression.replace(" AND ", " and ").replace(" OR ", " or ")
    for name in sorted(set(licences), key=len, reverse=True):
        whole = rf"(?<![\w.+-]){re.escape(name)}(?![\w.+-])"
        logic = re.sub(whole, str(name.casefold() in known), logic)
    return _holds(ast.parse(logic, mode="eval").body)


def _holds(node: ast.expr) -> bool:
    if isinstance(node, ast.BoolOp):
        parts = map(_holds, node.values)
        return all(parts) if isinstance(node.op, ast.And) else any(parts)
    return isinstance(node, ast.Constant) and node.value is True
