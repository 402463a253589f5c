"""Minimizes a corpus without losing coverage, by removing the inputs that no subject needs.

Each subject first measures the whole corpus, smallest inputs first. A clean process then runs the
needed inputs, followed by all others. Those others are removed only if they add no coverage.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.harness.corpora.archive import local_corpus
from fuzzfarm.harness.corpora.archive.measuring import CorpusReach, edges_with_seeds, measure
from fuzzfarm.harness.corpora.archive.pack import Key
from fuzzfarm.harness.corpora.corpora import Corpora, reader_of, stored_history
from fuzzfarm.harness.corpora.corpus_claims import Claims
from fuzzfarm.harness.corpora.removal_guard import may_remove, recent_edges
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
class CoverageLoss:
    """The branches of a job in its recent runs, and the far fewer ones that it reaches now."""

    job: str
    edges_before: int
    edges: int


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
    lost_coverage: tuple[CoverageLoss, ...] = ()
    """The jobs because of which the corpus was left unchanged."""


def prune(home: Home, key: Key, jobs: Sequence[Job], *, force: bool = False) -> Pruned:
    """Measure a corpus with `jobs`, and remove the inputs that none of its subjects needs.

    An input is kept if another subject needs it, has not measured it, or has excluded it.
    Without `force`, nothing changes if one of the jobs has lost coverage.
    """
    claims = Claims(local_corpus.claims(home, key))
    claims.prepare()
    files = local_corpus.files(home, key)
    proofs: list[Proof] = []
    losses: list[CoverageLoss] = []
    measured: dict[str, Mapping[str, str]] = {}
    for job in jobs:
        reader = reader_of(job)
        verdicts, proof, edges = _needs(home, key, job, claims.verdicts(reader))
        measured[claims.path(reader).name] = verdicts
        proofs.append(proof)
        if not force and (loss := _loss(home, job, verdicts, edges)):
            losses.append(loss)
    size_bytes = sum(file.size_bytes for file in files.values())
    if losses:  # the verdicts are discarded too, because later commands would act on them
        sizes = (len(files), len(files), size_bytes, size_bytes)
        return Pruned(key.target, key.check, *sizes, tuple(proofs), tuple(losses))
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
        bytes_before=size_bytes,
        size_bytes=sum(file.size_bytes for file in left),
        subjects=tuple(proofs),
    )


def _loss(home: Home, job: Job, verdicts: Mapping[str, str], edges: int) -> CoverageLoss | None:
    """Return the loss that forbids pruning a corpus which reaches `edges` branches, or None."""
    corpus = Corpora(home, run="prune").of(job)
    history = stored_history(job, corpus)
    if not may_remove(history, edges):
        # The branches of a run include those of its seeds, which are not in the corpus.
        needed = (corpus.folder / name for name, verdict in verdicts.items() if verdict == NEEDED)
        edges = edges_with_seeds(job, needed)
    if may_remove(history, edges):
        return None
    return CoverageLoss(job.selected.name, recent_edges(history), edges)


def _needs(
    home: Home, key: Key, job: Job, known: Mapping[str, str]
) -> tuple[Mapping[str, str], Proof, int]:
    """Return new verdicts, their proof and the branches. Excluded inputs are not run."""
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
    return verdicts, proof, reach.edges


def _reaching(reach: CorpusReach) -> set[str]:
    return {name for name, verdict in reach.verdicts.items() if verdict != IDLE}
