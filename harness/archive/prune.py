"""Makes corpora smaller without losing a feature: inputs go that no subject needs.

A subject measures all of a corpus, smallest inputs first. Then a clean process runs those that it
needs, and the others behind them: only where these reach nothing more, they may go.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.harness.archive import local_corpus
from fuzzfarm.harness.archive.measuring import Reach, measure
from fuzzfarm.harness.archive.pack import Key
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.protocol.corpus_index import IDLE, NEEDED, SPENT
from fuzzfarm.harness.runs.corpora import reader_of
from fuzzfarm.harness.runs.corpus_claims import Claims

ROUNDS: Final = 5
"""Number of tries of inputs behind those that are needed. What one reaches may depend on what ran
before it: each time a few more may turn out to be needed."""


@dataclasses.dataclass(frozen=True, slots=True)
class Proof:
    """Inputs that a subject needs of a corpus, and the features that it reaches with all inputs and
    with those alone."""

    subject: str
    needed: int
    features_before: int
    features: int


@dataclasses.dataclass(frozen=True, slots=True)
class Pruned:
    """A corpus before and after."""

    target: str
    check: str
    inputs_before: int
    inputs: int
    bytes_before: int
    size_bytes: int
    subjects: tuple[Proof, ...]


def prune(home: Home, key: Key, jobs: Sequence[Job]) -> Pruned:
    """Remove from a corpus what none of its subjects needs; `jobs` are those that measure now.

    What another subject needs, or has not measured, stays; so does what is set aside.
    """
    claims = Claims(local_corpus.claims(home, key))
    claims.prepare()
    files = local_corpus.files(home, key)
    proofs: list[Proof] = []
    measured: dict[str, Mapping[str, str]] = {}
    for job in jobs:
        reader = reader_of(job)
        verdicts, proof = _needs(home, key, job, claims.verdicts(reader))
        measured[claims.path(reader).name] = verdicts
        proofs.append(proof)
    with claims.locked():
        told = {**local_corpus.ledgers(home, key), **measured}
        gone = {name for name in files if all(said.get(name) == IDLE for said in told.values())}
        for name in gone:
            (local_corpus.folder(home, key) / name).unlink(missing_ok=True)
    for job in jobs:
        claims.write(reader_of(job), measured[claims.path(reader_of(job)).name])
    left = [file for name, file in files.items() if name not in gone]
    return Pruned(
        target=key.target,
        check=key.check,
        inputs_before=len(files),
        inputs=len(left),
        bytes_before=sum(file.size_bytes for file in files.values()),
        size_bytes=sum(file.size_bytes for file in left),
        subjects=tuple(proofs),
    )


def _needs(
    home: Home, key: Key, job: Job, known: Mapping[str, str]
) -> tuple[Mapping[str, str], Proof]:
    """Needs of the subject, measured anew; an input that it set aside is not run."""
    store = local_corpus.folder(home, key)
    spent = [name for name, verdict in known.items() if verdict == SPENT]
    reach = measure(job, store, (), spent)
    verdicts = dict(reach.verdicts)
    needed: set[str] = set()
    more = _reaching(reach)
    for _ in range(ROUNDS):
        needed |= more
        reach = measure(job, store, needed, spent)
        more = _reaching(reach) - needed
        if not more:
            break
    else:
        needed |= more  # by chance, a subject may go another way each time
    verdicts |= {name: NEEDED if name in needed else IDLE for name in verdicts}
    verdicts |= {name: SPENT for name, verdict in reach.verdicts.items() if verdict == SPENT}
    proof = Proof(reader_of(job), len(needed), reach.all_features, reach.needed_features)
    return verdicts, proof


def _reaching(reach: Reach) -> set[str]:
    return {name for name, verdict in reach.verdicts.items() if verdict != IDLE}
