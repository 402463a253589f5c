import time

import cachetools


def store():
    return cachetools.TTLCache(maxsize=10_000, ttl=60, timer=time.time)
