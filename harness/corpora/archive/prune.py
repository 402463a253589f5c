"""Minimizes a corpus without losing coverage, by removing the inputs that no subject needs.

Each subject first measures the whole corpus, smallest inputs first. A clean process then runs the
needed inputs, followed by all others. Those others are removed only if they add no coverage.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.harness.corpora.archive import local_corpus
from fuzzfarm.harness.corpora.archive.measuring import CorpusReach, measure
from fuzzfarm.harness.corpora.archive.pack import Key
from fuzzfarm.harness.corpora.corpora import reader_of
from fuzzfarm.harness.corpora.corpus_claims import Claims
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED, SPENT

ROUNDS: Final = 5
"""The maximum number of verification passes.

An input's coverage may depend on the inputs before it, so each pass can find a few more needed
inputs.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Proof:
    """The number of inputs that a subject needs, and its feature counts before and after
    pruning."""

    subject: str
    needed: int
    features_before: int
    features: int


@dataclasses.dataclass(frozen=True, slots=True)
class Pruned:
    """The size of a corpus before and after pruning."""

    target: str
    check: str
    inputs_before: int
    inputs: int
    bytes_before: int
    size_bytes: int
    subjects: tuple[Proof, ...]


def prune(home: Home, key: Key, jobs: Sequence[Job]) -> Pruned:
    """Measure a corpus with `jobs`, and remove the inputs that none of its subjects needs.

    An input is kept if another subject needs it, has not measured it, or has excluded it.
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
        indexes = {**local_corpus.read_indexes(home, key), **measured}
        gone = {
            name for name in files if all(index.get(name) == IDLE for index in indexes.values())
        }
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
    """Measure again which inputs the subject needs. Inputs that it excluded are not run."""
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
        needed |= more  # a nondeterministic subject may take different paths each time
    verdicts |= {name: NEEDED if name in needed else IDLE for name in verdicts}
    verdicts |= {name: SPENT for name, verdict in reach.verdicts.items() if verdict == SPENT}
    proof = Proof(reader_of(job), len(needed), reach.all_features, reach.needed_features)
    return verdicts, proof


def _reaching(reach: CorpusReach) -> set[str]:
    return {name for name, verdict in reach.verdicts.items() if verdict != IDLE}
