"""The adapters of all parsers, by the names of their subjects."""

from fuzzfarm.targets.resp.subjects.fakeredis import fakeredis
from fuzzfarm.targets.resp.subjects.hiredis import hiredis
from fuzzfarm.targets.resp.subjects.redis_py import wrapped_parsers
from fuzzfarm.targets.resp.subjects.redis_py.parsers import redis_py, redis_py_resp3
from fuzzfarm.targets.resp.subjects.reference import reference, reference_resp3

BY_NAME = {
    "reference": reference,
    "reference-resp3": reference_resp3,
    "redis-py": redis_py,
    "redis-py-resp3": redis_py_resp3,
    "redis-py-async": wrapped_parsers.redis_py_async,
    "redis-py-async-resp3": wrapped_parsers.redis_py_async_resp3,
    "redis-py-hiredis": wrapped_parsers.redis_py_hiredis,
    "hiredis": hiredis,
    "fakeredis": fakeredis,
}
