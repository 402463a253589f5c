"""The suite `statistics` on a user's proxy, which reports its counts as metrics or as a table."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import dataclasses
import functools
import http.client
import math
import re
import secrets
import urllib.parse
from collections.abc import Awaitable, Callable
from typing import Final

from prometheus_client.parser import text_string_to_metric_families

from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.mysql_proxy import crowds, rules, suites
from fuzzfarm.targets.mysql_proxy.client import Client
from fuzzfarm.targets.mysql_proxy.failures import Evidence, with_evidence
from fuzzfarm.targets.mysql_proxy.line import HOST
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.transcript import Entry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.launcher import Server
from fuzzfarm.targets.toolkit.servers.settings import TABLE, filled

SETTLE_S: Final = 5.0
"""The seconds that the counts may lag behind the statements."""
POLL_S: Final = 0.05
IN_PROCESS: Final = "left out: a proxy hides the time of its normalizer; sql:throughput measures it"


@dataclasses.dataclass(frozen=True, slots=True)
class _Source:
    """The table `scenarios.statistics`."""

    query: str = ""
    """A statement that the proxy answers with the text and the count of each digest."""
    metrics: str = ""
    """The URL of the Prometheus metrics, such as `http://127.0.0.1:{http_port}/metrics`."""
    counter: str = "query_total"
    """The metric that counts statements, with the digest's text in a label."""
    gauge: str = ""
    """The metric with the number of digests."""
    max_digests: int = 0
    """The number of digests that the proxy is configured to keep, or 0 if that is not small."""


def run(name: str, scale: float, rig: Rig, server: Server) -> str:
    """Run a scenario and return its measurements. Raise Violation if a count is wrong."""
    entry = server.settings
    where = f"[{TABLE}.{entry.name.removesuffix(f'.{entry.port}')}.scenarios.statistics]"
    if name in ("speed", "linear"):
        return IN_PROCESS
    if "statistics" not in entry.scenarios:
        raise FarmError(f"the suite needs to read the proxy's counts: add {where} with metrics")
    source = read(_Source, entry.scenarios["statistics"], where)
    if not (source.query or source.metrics):
        raise FarmError(f"{where} needs query, or metrics with the URL of the proxy's metrics")
    if name == "metrics" and not source.metrics:
        return f"left out: set metrics in {where}"
    if name == "cap" and not (source.max_digests and (source.gauge or source.query)):
        return f"left out: set max_digests, and gauge or query, in {where}"
    works = {"threads": _Scenarios.threads, "metrics": _Scenarios.metrics, "cap": _Scenarios.cap}
    work = functools.partial(works[name], _Scenarios(source, rig, server, where), scale)
    return suites.run(rig, 0, [suites.Part(f"statistics: {name}", work)])


class _Scenarios:
    """The scenarios on one running proxy. Its statements carry a tag that no other client uses."""

    def __init__(self, source: _Source, rig: Rig, server: Server, where: str) -> None:
        self._source, self._rig, self._server, self._where = source, rig, server, where
        self._tag = f"fz{secrets.token_hex(3)}x"
        self._answered = collections.Counter[int]()
        self._refused = collections.Counter[int]()
        """The statements that a full pool has turned away, which a proxy may count or not."""

    async def threads(self, scale: float) -> str:
        """Require exact counts after 100 clients have sent the same 50 statements."""
        text = await self._send(100, math.ceil(20 * scale), self._fitting(50))
        await self._require_counts("counts of threads", use_metrics=not self._source.query)
        return f"{text}, counted exactly"

    async def metrics(self, scale: float) -> str:
        """Require that the counter and the gauge follow the statements."""
        digests = self._fitting(100)
        # On a shared proxy, other clients would add digests.
        has_gauge = self._source.gauge and self._server.settings.command
        before = await self._size_at_rest() if has_gauge else 0
        text = await self._send(10, math.ceil(10 * scale), digests)
        with scenario.separately():
            await self._require_counts("counter", use_metrics=True)

        async def wrong_gauge() -> tuple[str, str] | None:
            size = await self._size()
            return None if size == before + digests else (f"{before + digests}", f"{size}")

        if has_gauge:
            await self._await("gauge", self._source.gauge, wrong_gauge)
        return f"{text}, counted exactly"

    async def cap(self, _scale: float) -> str:
        """Require that twice as many digests as the limit never get more entries than that."""
        limit, most = self._source.max_digests, 0
        await self._size_at_rest()
        sending = asyncio.ensure_future(self._send(20, 1, 2 * limit))
        # A query needs a connection, which the clients may leave only at their end.
        while not (await asyncio.wait([sending], timeout=POLL_S))[0]:
            if self._has_gauge:
                most = max(most, await self._size())
        await sending
        most = max(most, await self._size_at_rest())
        if most > limit:
            source = self._source.gauge if self._has_gauge else self._source.query
            raise self._wrong("number of entries", source, f"at most {limit}", f"{most}")
        return f"at most {most} entries for {2 * limit} digests"

    @property
    def _has_gauge(self) -> bool:
        return bool(self._source.metrics and self._source.gauge)

    def _fitting(self, digests: int) -> int:
        return min(digests, self._source.max_digests // 2 or digests)

    async def _send(self, clients: int, rounds: int, digests: int) -> str:
        async def work(number: int, client: Client) -> None:
            # Pairs of clients race for one new digest, while the other pairs add different ones.
            start = number // 2
            for turn in range(start, start + rounds * digests):
                digest = turn % digests
                try:
                    await client.rows(f"SELECT {number + turn} AS {self._tag}{digest}x")
                    self._answered[digest] += 1
                except ServerError as error:
                    if not crowds.means_full(error):
                        raise
                    self._refused[digest] += 1

        # `integration` judges dropped clients, and they must not hide a wrong count.
        self._rig.admission.tolerates_drops = True
        try:
            at_once = await crowds.serve(self._rig, clients, crowds.READ, work)
        finally:
            self._rig.admission.tolerates_drops = False
        return (
            f"{self._answered.total():,} statements over {digests} digests "
            f"from {clients} clients, {len(at_once)} of them at once"
        )

    async def _require_counts(self, what: str, *, use_metrics: bool) -> None:
        async def first_wrong_count() -> tuple[str, str] | None:
            found = collections.Counter[int]()
            counted = self._samples(self._source.counter) if use_metrics else await self._rows()
            for text, count in counted:
                if own := re.search(rf"(?i){self._tag}(\d+)x", text):
                    found[int(own[1])] += count
            for digest, least in self._answered.items():
                if not least <= found[digest] <= least + self._refused[digest]:
                    name = f"SELECT ? AS {self._tag}{digest}x"
                    return f"{least} for {name}", f"{found[digest]} for {name}"
            return None

        source = self._source.counter if use_metrics else self._source.query
        await self._await(what, source, first_wrong_count)

    async def _await(
        self, what: str, source: str, difference: Callable[[], Awaitable[tuple[str, str] | None]]
    ) -> None:
        """Raise Violation if `difference` keeps returning an expected and an actual value."""
        for _ in range(math.ceil(SETTLE_S / POLL_S)):
            if await difference() is None:
                return
            await self._rig.wait(POLL_S, is_shown=False)
        if found := await difference():
            raise self._wrong(what, source, *found)

    def _wrong(self, what: str, source: str, expected: str, actual: str) -> Violation:
        transcript = self._rig.transcript
        transcript.clients += 1
        sent = f"after {self._answered.total():,} statements over {len(self._answered)} digests"
        reading = Entry(transcript.clients, action=f"reads {source} {sent}", label=what)
        reading.outcome = actual
        facts = Evidence(expected, transcript.add(reading), rule=rules.COUNTS)
        summary = f"statistics: wrong {what}"
        violation = Violation(summary, expected=expected, actual=actual, facts=facts)
        return with_evidence(violation, transcript)

    async def _size_at_rest(self) -> int:
        """Return the number of digests, with those of a client's start, once it stays the same."""
        await crowds.serve(self._rig, 1, crowds.READ)
        size = -1
        for _ in range(math.ceil(SETTLE_S / crowds.QUIET_S)):
            await self._rig.wait(crowds.QUIET_S, is_shown=False)
            if size == (size := await self._size()):
                break
        return size

    async def _size(self) -> int:
        if self._has_gauge:
            return sum(value for _, value in self._samples(self._source.gauge))
        return len(await self._rows())

    async def _rows(self) -> list[tuple[str, int]]:
        client = await self._rig.connect()
        try:
            rows = await client.rows(self._source.query)
            return [
                ((text or b"").decode(errors="replace"), int(count or 0)) for text, count in rows
            ]
        except (ServerError, ValueError) as error:
            fix = "it must return the text and the count of each digest"
            raise FarmError(f"{self._where}: the query fails ({error}): {fix}") from None
        finally:
            client.reset()

    def _samples(self, metric: str) -> list[tuple[str, int]]:
        """Return the labels and the value of each sample of a metric."""
        url = urllib.parse.urlsplit(filled(self._source.metrics, self._server.values))
        where = self._where
        try:
            if url.scheme != "http" or url.hostname not in (HOST, "localhost"):
                raise ValueError(f"it must begin with http://{HOST}")
            with contextlib.closing(
                http.client.HTTPConnection(HOST, url.port, timeout=20)
            ) as client:
                client.request("GET", url.path or "/")
                families = [*text_string_to_metric_families(client.getresponse().read().decode())]
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise FarmError(
                f"{where}: the metrics cannot be read ({error}): check the URL"
            ) from None
        found = [it for family in families for it in family.samples if it.name == metric]
        if not found:
            raise FarmError(f"{where}: there is no metric {metric}: check counter and gauge")
        return [(" ".join(it.labels.values()), int(it.value)) for it in found]
