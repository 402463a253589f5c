"""Generators of valid server replies for each Redis command, used by the `replies` check."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.resp.subjects.redis_py.catalogue.clusters import CLUSTERS
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.exchange import Command
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.movable import MOVABLE
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.servers import SERVERS
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.sorted_sets import SORTED_SETS
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.streams import STREAMS
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.tables import TABLES
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.values import VALUES

CATALOGUE: Final[Mapping[bytes, Command]] = {
    **VALUES,
    **SORTED_SETS,
    **STREAMS,
    **SERVERS,
    **CLUSTERS,
    **TABLES,
    **MOVABLE,
}
"""The reply generator for each command name. A suffix distinguishes variants of one command."""
