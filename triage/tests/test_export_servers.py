"""The exported test of a server with a command starts that server."""

import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import COMMAND, Farm

ENTRY = f"""
[tool.fuzzfarm.servers.web]
target = "path"
command = ["{sys.executable}", "{{project}}/web.py", "{{port}}", "{{root}}"]
"""
SERVER = """
import http.server, os, sys
class Handler(http.server.SimpleHTTPRequestHandler):
    def translate_path(self, path):
        return sys.argv[2] + path if path == "/../secret.txt" else super().translate_path(path)
os.chdir(sys.argv[2])
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


@pytest.mark.nightly
def test_an_exported_test_fails_until_the_server_is_fixed(tmp_path):
    def python(*words):
        command = [sys.executable, "-P", *words]
        return subprocess.run(
            command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=False
        )

    (tmp_path / "pyproject.toml").write_text(ENTRY)
    (tmp_path / "web.py").write_text(SERVER)
    farm = Farm(tmp_path / "home", tmp_path)
    (tmp_path / "seeds").mkdir()
    (tmp_path / "seeds" / "climb").write_text("/../secret.txt")
    options = ("--seeds", "seeds", "--executions", "300", "--jobs", "1", "--seed", "1")
    farm.start("run", "path:contain@web", *options).communicate(timeout=300)
    crash = next(name for name, it in farm.crashes.items() if "leaks a file" in str(it))
    export = ("export", "--format", "pytest", crash, "--home", "home", "-o", "test_it.py")
    assert python("-c", COMMAND.format("triage"), *export).returncode == 0
    assert "leaks a file" in python("-m", "pytest", "test_it.py").stdout.partition("FAILURES")[2]
    (tmp_path / "web.py").write_text(SERVER.replace("/../secret.txt", "never"))
    assert python("-m", "pytest", "test_it.py").returncode == 0
