"""Handles secrets that cannot be masked, because replay needs the bytes that contain them.

A fuzzer can learn a secret into an input from a comparison in the code under test. Such an input
stays out of the corpus, which is shared and uploaded. It is stored only if it causes a crash.
"""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

from fuzzfarm.harness.corpora.corpus import Adopted, Corpus
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.support.secrets.credentials import TABLE

if TYPE_CHECKING:  # the first workers start before the crash store is imported
    from fuzzfarm.harness.crashes.crash import Crash


def screened(corpus: Corpus, adopted: Adopted) -> Adopted:
    """Remove the newly adopted inputs that contain a secret, and add a warning about them."""
    masker = masking.current()
    removed: dict[str, str] = {}
    for sha256, _ in adopted.kept if masker else ():
        with contextlib.suppress(FileNotFoundError):  # another run has removed it
            if found := masker.in_shared_input((corpus.folder / sha256).read_bytes()):
                removed[sha256] = found[0].variable
                (corpus.folder / sha256).unlink()
    problems = (
        f"inputs that contain the value of {name} are not kept in the corpus, nor are those with "
        f"a part of it: {_remedy(name)} to `ignore` in [{TABLE}] if it is not a secret"
        for name in sorted(set(removed.values()))
    )
    kept = tuple(item for item in adopted.kept if item[0] not in removed)
    return Adopted(kept, (*adopted.problems, *problems))


def _remedy(label: str) -> str:
    if label.startswith(masking.IN_LOCAL_FILE):
        return "add the file's name"
    return "unset the variable, or add it"


def warnings(crash: Crash, folder: pathlib.Path) -> Iterator[str]:
    """Yield a line for each part of a stored crash that still contains a secret."""
    example = crash.example
    if example.has_secret:
        yield (
            f"the input of {crash.id} contains a secret: it is stored as it is in {folder}, "
            "masked where it is shown, and never published"
        )
    for found in masking.current().find("\n".join((example.selection, *example.requirements)))[:1]:
        yield (
            f"the selection or a --with option contains the value of {found.variable}, and "
            "crashes store both as they are for replay: pass the secret in the environment only"
        )
