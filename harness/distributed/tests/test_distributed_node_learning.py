"""With each engine, a running worker executes and mutates an input that arrives in its corpus.

Each subject recognizes a secret by its checksum, which no search can guess, and fails only on a
variation of the input that arrives.
"""

import hashlib
import subprocess
import sys
import time
import zlib

import pytest
from hypothesis.database import choices_to_bytes

from fuzzfarm.harness.distributed.tests.node_driver import Node
from fuzzfarm.targets.frontends.gofuzz import values
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.frontends.pytest.stored import stored
from fuzzfarm.targets.toolkit.wire import dialogs

pytestmark = pytest.mark.nightly

SECRET = b"open up!"
SUM = zlib.crc32(SECRET + b"salt")
KNOWS = f'zlib.crc32(data[:8] + b"salt") == {SUM}'
HARNESS = f"""
import sys, zlib, atheris

def TestOneInput(data):
    if {KNOWS}:
        if len(data) > 8:
            raise KeyError("mutated")

atheris.Setup(sys.argv, atheris.instrument_func(TestOneInput))
atheris.Fuzz()
"""
SUITE = f"""
import zlib
from hypothesis import given, strategies as st

@given(st.binary(), st.integers(0, 9))
def test_door(data, number):
    if {KNOWS}:
        assert number == 0
"""
C = f"""
#include <stdint.h>
#include <stdlib.h>
static uint32_t step(uint32_t sum, uint8_t byte) {{
  sum ^= byte;
  for (int bit = 0; bit < 8; bit++) sum = (sum >> 1) ^ (0xEDB88320u & -(sum & 1));
  return sum;
}}
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {{
  static volatile int known;
  uint32_t sum = ~0u;
  if (size < 8) return 0;
  for (int at = 0; at < 12; at++) sum = step(sum, at < 8 ? data[at] : "salt"[at - 8]);
  if (~sum == {SUM}u) {{ known++; if (size > 8) abort(); }}
  return 0;
}}
"""
GO = f"""package door

import (
    "crypto/sha256"
    "encoding/hex"
    "testing"
)

func FuzzDoor(f *testing.F) {{
    f.Fuzz(func(t *testing.T, data []byte) {{
        if len(data) < 8 {{ return }}
        sum := sha256.Sum256(data[:8])
        if hex.EncodeToString(sum[:]) == "{hashlib.sha256(SECRET).hexdigest()}" {{
            if len(data) > 8 {{ panic("mutated") }}
        }}
    }})
}}
"""
SERVER = f"""
import os, socket, sys, zlib

with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as listener:
    while True:
        try:
            with listener.accept()[0] as client:
                while data := client.recv(4096):
                    if {KNOWS} and data[8:] != b" 1\\n":
                        os.abort()
                    client.sendall(b"welcome\\n" if {KNOWS} else b"no\\n")
        except OSError:
            pass
"""
SETTINGS = f"""
[tool.fuzzfarm.servers.door]
target = "wire"
command = ["{sys.executable}", "server.py", "{{port}}"]
"""
CASES = {
    "atheris": ({"fuzz_door.py": HARNESS}, "fuzz_door.py", SECRET),
    "pytest": (
        {"test_door.py": SUITE},
        "test_door.py",
        stored("test_door.py::test_door", choices_to_bytes([SECRET, 0])),
    ),
    "libfuzzer": ({"door.c": C}, "./door", SECRET),
    "go": (
        {"go.mod": "module door\ngo 1.18\n", "door_test.go": GO},
        ".:FuzzDoor",
        values.write([values.Value("[]byte", '"open up!"')]),
    ),
    "wire": (
        {"server.py": SERVER, "pyproject.toml": SETTINGS},
        "wire@door",
        dialogs.write([dialogs.Message(dialogs.SEND, SECRET + b" 1\n")]),
    ),
}


@pytest.mark.parametrize("engine", CASES)
def test_a_running_job_mutates_an_input_that_arrives(tmp_path, engine, record_property):
    files, selection, data = CASES[engine]
    if program := {"libfuzzer": "clang", "go": "go"}.get(engine):
        require(program)
    (project := tmp_path / "project").mkdir()
    for name, text in ({"pyproject.toml": ""} | files).items():
        (project / name).write_text(text)
    if engine == "libfuzzer":
        command = ["clang", "-g", "-fsanitize=fuzzer", "door.c", "-o", "door"]
        subprocess.run(command, cwd=project, check=True)
    node = Node(tmp_path, project, selections=[selection])
    job = node.planned_job()
    try:
        node.work_until({job: 1}, lambda: node.has_fuzzed(job) or node.report.ended_jobs)
        assert node.said("JobRefused") == node.said("CrashFound") == []
        (corpus,) = (node.farm.home / "corpus").glob("*/[!.]*")
        (tmp_path / "draft").write_bytes(data)
        (tmp_path / "draft").rename(corpus / hashlib.sha256(data).hexdigest())
        arrived_s = time.time()
        node.work_until({job: 1}, lambda: node.said("CrashFound"))
        record_property("delay_s", node.said("CrashFound")[0]["time_s"] - arrived_s)
        # Go reads its corpus only when it starts.
        assert len(node.said("JobStarted")) == (2 if engine == "go" else 1)
    finally:
        node.finish()
    assert node.farm.children() == []
