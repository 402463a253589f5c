"""The checks of the benchmark, each with the executions of its first run.

No package is in both sets, so the constants are never fitted on a subject that scores them.
"""

from __future__ import annotations

from typing import Final

FITTING: Final = {
    "resp:parse@reference": 2000,
    "scheduler:parse@reference": 200,
    "formats:total@tomllib": 1000,
    "resp:roundtrip@reference": 800,
    "scheduler:next@cronsim": 200,
    "sql:idempotent@reference": 1000,
    "mysql:packets@reference": 1000,
    "formats:total@http-cookies": 2000,
    "path:contain@reference": 400,
    "scheduler:parse@cronsim": 300,
    "formats:agree@reference": 2000,
    "formats:total@http1-reference": 1000,
    "mysql_proxy:classify@reference": 300,
    "formats:total@json": 3000,
    "resp:serve@reference": 1000,
    "scheduler:match@reference": 200,
    "path:serve@http-server": 200,
    "formats:total@multipart-reference": 500,
    "mysql:escape@reference": 1000,
}
"""fuzzfarm's reference implementations, the standard library and cronsim."""

SCORING: Final = {
    "resp:parse@redis-py": 1000,
    "scheduler:parse@croniter": 200,
    "formats:total@h11": 400,
    "mysql:packets@pymysql": 500,
    "packaging.version:Version": 3000,
    "scheduler:describe@cron-descriptor": 200,
    "formats:total@msgpack-pure": 200,
    "sql:total@sqlparse": 200,
    "path:contain@werkzeug": 200,
    "formats:total@tomlkit": 300,
    "idna:encode": 2000,
    "scheduler:triggers@apscheduler": 200,
    "formats:total@pyasn1": 500,
    "formats:total@waitress": 500,
    "yaml:safe_load": 500,
    "formats:total@python-multipart": 300,
    "resp:chunks@redis-py-resp3": 400,
    "scheduler:next@croniter": 200,
    "formats:total@simplejson": 1500,
    "path:serve@bottle": 600,
    "dateutil.parser:isoparse": 3000,
    "formats:total@werkzeug-fields": 500,
    "mysql:escape@pymysql": 500,
    "scheduler:parse@apscheduler": 600,
    "formats:total@gunicorn": 400,
    "gossip:packets@zeroconf": 1000,
    "mysql:gtids@mysql-replication": 300,
    "formats:total@aiohttp-cookies": 1000,
    "mdurl:parse": 2000,
    "sql:total@sqlglot-jsonpath": 500,
    "scheduler:hashes@croniter": 200,
    "mysql:packets@mysql-connector-python": 400,
    "packaging.requirements:Requirement": 1500,
    "formats:roundtrip@msgpack-pure": 300,
}
"""Third-party packages."""
