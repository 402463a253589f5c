"""The check `pubsub` detects subscribers that loop forever on a malformed reply."""

import subprocess

import pytest

from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.resp.subjects.redis_py import pubsub


@pytest.mark.parametrize("data", [b"", b"*3\r\n$7\r\nmess", b"-ERR no\r\n" * 9])
def test_errors_and_partial_replies_are_not_a_finding(data):
    assert pubsub.check(data, None) is None


@pytest.mark.nightly
def test_the_endless_loop_in_redis_py_8_1_is_found(tmp_path):
    (tmp_path / "input").write_bytes(b":\r\n")
    words = fuzz("replay", "input", "resp:pubsub@redis-py==8.1.0", "--home", "home")
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "one reply is read again and again" in done.stdout
