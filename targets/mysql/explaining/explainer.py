"""Passes each failure of `mysql` to the module that knows its subject and its check."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.mysql.explaining import classifiers, id_parsers, packet_readers, samples
from fuzzfarm.targets.mysql.explaining.clients import dialogs, parameters, rogue_servers
from fuzzfarm.targets.mysql.interface import Implementation
from fuzzfarm.targets.mysql.subjects.shapes import Classifier, IdParser, PacketReader
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase

_OF_CLIENTS: Final = {
    **dict.fromkeys(("packets", "split", "roundtrip"), Explainer(dialogs.assess, dialogs.explain)),
    "escape": Explainer(parameters.assess, parameters.explain),
    "rogue": Explainer(lambda _: Assessment(), rogue_servers.explain),
}
"""The explainer for each check of a client. It writes calls for PyMySQL only."""


def assess(failed: FailedCase) -> Assessment | None:
    """Return the class of the input, or None for a server or a reader of binary logs."""
    subject = failed.subject
    if not isinstance(subject, Implementation):
        return None
    if subject.parts is not None and isinstance(subject.parts.shape, PacketReader):
        return packet_readers.assess(failed, subject.parts)
    if subject.parts is not None and isinstance(subject.parts.shape, IdParser):
        return id_parsers.assess(failed)
    if failed.check == "classify" or subject.takes_commands:
        return classifiers.assess(failed)
    if failed.check in _OF_CLIENTS:
        return _OF_CLIENTS[failed.check].assess(failed)
    return None


def explain(failed: FailedCase) -> Explanation | None:
    """Return the calls that show a failure of the user's code, of PyMySQL or of sqlparse."""
    subject: Implementation = failed.subject
    if subject.name == "pymysql":
        return _OF_CLIENTS[failed.check].explain(failed)
    if subject.name == "sqlparse":
        return classifiers.explain_sqlparse(failed)
    parts = subject.parts
    if parts is None or parts.shape is None:
        return None
    if isinstance(parts.shape, Classifier):
        return classifiers.explain_own(failed, parts, parts.shape)
    if isinstance(parts.shape, IdParser):
        return id_parsers.explain(failed, parts, parts.shape)
    return packet_readers.explain(failed, parts, parts.shape)


EXPLAINER: Final = Explainer(assess, explain, samples.explain)
