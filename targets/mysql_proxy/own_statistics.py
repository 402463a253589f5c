"""The suite `statistics` on a user's proxy, which reports its counts as metrics or as a table."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import http.client
import math
import re
import secrets
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any, Final

import pymysql
from prometheus_client.parser import text_string_to_metric_families

from fuzzfarm.targets.mysql_proxy.line import HOST
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes.waits import polls
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.launcher import Server
from fuzzfarm.targets.toolkit.servers.settings import TABLE, filled
from fuzzfarm.targets.toolkit.world.threads import at_once

SETTLE_S: Final = 5.0
"""The seconds that the counts may lag behind the statements."""
IN_PROCESS: Final = "left out: it times the digest function, which a proxy does not expose"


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
    try:
        with rig.case(0):
            return _Scenarios(source, rig, server, where).run(name, scale)
    finally:
        rig.close()  # the next scenario needs a proxy without digests, if the farm starts it


class _Scenarios:
    """The scenarios on one running proxy. Its statements carry a tag that no other client uses."""

    def __init__(self, source: _Source, rig: Rig, server: Server, where: str) -> None:
        self._source, self._endpoints, self._where = source, rig.stand.endpoints, where
        self._url = urllib.parse.urlsplit(filled(source.metrics, server.values))
        self._is_private = bool(server.settings.command)
        self._tag = f"fz{secrets.token_hex(3)}x"

    def run(self, name: str, scale: float) -> str:
        """Run the scenario with this name."""
        limit = self._source.max_digests
        if name == "cap":
            self._send(20, 1, 2 * limit)
            size = self._size()
            if size > limit:
                raise _wrong("number of entries", f"at most {limit}", size)
            return f"{size} entries for {2 * limit} digests"
        threads, rounds, digests = (100, 20, 50) if name == "threads" else (10, 10, 100)
        rounds, digests = math.ceil(rounds * scale), min(digests, limit // 2 or digests)
        use_metrics = name == "metrics" or not self._source.query
        before = self._size() if name == "metrics" and self._source.gauge else None
        self._send(threads, rounds, digests)
        expected = dict.fromkeys(range(digests), threads * rounds)
        what = "counter" if name == "metrics" else "counts of threads"
        _await(what, expected, lambda: self._counts(use_metrics=use_metrics))
        if before is not None and self._is_private:  # other clients would add digests
            _await("gauge", before + digests, self._size)
        return f"{threads * rounds * digests:,} statements over {digests} digests, counted exactly"

    @contextlib.contextmanager
    def _cursor(self) -> Iterator[Any]:
        login, (host, port) = self._endpoints.login, self._endpoints.proxy
        who = {"user": login.user, "password": login.password.encode(), "database": login.database}
        settings = {"read_timeout": 60, "ssl_disabled": True, "autocommit": None}
        with pymysql.connect(host=host, port=port, **who, **settings) as connection:
            yield connection.cursor()

    def _send(self, threads: int, rounds: int, digests: int) -> None:
        def work(thread: int) -> None:
            with self._cursor() as cursor:
                for turn in range(rounds * digests):
                    cursor.execute(f"SELECT {thread + turn} AS {self._tag}{turn % digests}x")

        at_once(threads, work)

    def _counts(self, *, use_metrics: bool) -> dict[int, int]:
        """Return the count of each of this scenario's statements."""
        found = collections.Counter[int]()
        for text, count in self._samples(self._source.counter) if use_metrics else self._rows():
            if own := re.search(rf"(?i){self._tag}(\d+)x", text):
                found[int(own[1])] += count
        return dict(found)

    def _size(self) -> int:
        """Return the number of digests that the proxy has, with those of a connection's start."""
        with self._cursor():
            gauge = self._source.gauge if self._source.metrics else ""
            return sum(it for _, it in self._samples(gauge)) if gauge else len(self._rows())

    def _rows(self) -> list[tuple[str, int]]:
        try:
            with self._cursor() as cursor:
                cursor.execute(self._source.query)
                return [(str(text), int(count)) for text, count in cursor.fetchall()]
        except (pymysql.Error, ValueError, TypeError) as error:
            fix = "it must return the text and the count of each digest"
            raise FarmError(f"{self._where}: the query fails ({error}): {fix}") from None

    def _samples(self, metric: str) -> list[tuple[str, int]]:
        """Return the labels and the value of each sample of a metric."""
        url, where = self._url, self._where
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


def _await(what: str, expected: object, read_now: Callable[[], object]) -> None:
    found = None
    for _ in polls(SETTLE_S):
        if (found := read_now()) == expected:
            return
    raise _wrong(what, expected, found)


def _wrong(what: str, expected: object, found: object) -> Violation:
    return Violation(f"statistics: wrong {what}", expected=expected, actual=found)
