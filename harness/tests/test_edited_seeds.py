"""`fuzz run` and `fuzz replay` use a file that was edited by hand, or name it with the line."""

from __future__ import annotations

import sys

import pytest

from fuzzfarm.harness.tests.leaky import printed
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

pytestmark = pytest.mark.integration

WIRE = {
    "pyproject.toml": f"""[tool.fuzzfarm.servers.mine]
target = "wire"
command = [{sys.executable!r}, "-S", "server.py", "{{port}}"]
late_seconds = 0.05
""",
    "server.py": """import socket, sys
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    with listener.accept()[0] as client:
        assert client.recv(99) != "open \\u65e5 4711".encode()
""",
    "seeds/edited": '\ufeff# login\r\n{"send": "open \u65e5 4711"}\r\n\r\n',
    "seeds/damaged": '\n{"send": "a}\n',
}
GO = {
    "go.mod": "module door\n\ngo 1.22\n",
    "door_test.go": """package door
import ("testing"; "hash/crc32")
func FuzzOpen(f *testing.F) {
    f.Fuzz(func(t *testing.T, word string, n int) {
        if crc32.ChecksumIEEE([]byte(word)) == 0xcbf43926 { panic("open") }
    })
}
""",
    "seeds/edited": '\ufeffgo test fuzz v1\r\nstring("123456789")\r\nint(1)\r\n',
    "testdata/fuzz/FuzzOpen/damaged": "go test fuzz v1\nint(1)\n",
}


@pytest.mark.parametrize(
    ("files", "selection"),
    [
        pytest.param(WIRE, "wire@mine", id="wire"),
        pytest.param(GO, "./...", id="go", marks=pytest.mark.nightly),
    ],
)
def test_an_edited_file_is_used_and_a_damaged_one_is_named(tmp_path, files, selection):
    if files is GO:
        require("go")
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(text.encode())
    damaged = list(files)[-1]
    options = ("--seeds", "seeds", "--executions", "5", "--jobs", "1", "--seed", "1")
    code, output = printed(tmp_path, "run", selection, *options)
    [line] = (it for it in output.splitlines() if f"{damaged}: " in it)
    assert (code, "line 2" in line, line.endswith("; left out")) == (1, True, True), output
    assert printed(tmp_path, "replay", "seeds/edited", selection)[0] == 1
    code, output = printed(tmp_path, "replay", damaged, selection)
    assert (code, f"{damaged}: " in output, "line 2" in output) == (2, True, True), output
