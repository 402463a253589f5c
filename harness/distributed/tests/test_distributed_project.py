"""What the nodes of a distributed run receive. The node's handlers run in the test's process."""

import base64
import dataclasses
import json
import os
import pathlib
import select
import shutil
import subprocess
import sys
import venv

import pytest

from fuzzfarm.harness.distributed.messages import NodeError, encode
from fuzzfarm.harness.distributed.project import cache, machine
from fuzzfarm.harness.distributed.project.handlers import HANDLERS
from fuzzfarm.harness.distributed.project.shipment import BATCH_BYTES, shipped
from fuzzfarm.harness.distributed.project.workspace import open_workspace
from fuzzfarm.harness.planning.project_python.interpreter import probe
from fuzzfarm.harness.planning.project_python.switch import variables_for
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.tests.test_packaging import pinned
from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets import masking

HARNESS = """\
import sys, atheris
import shop

def TestOneInput(data):
    shop.parse(data)

atheris.Setup(sys.argv, TestOneInput)
atheris.Fuzz()
"""
SHOP = "def parse(data):\n    if data == b'seeded input':\n        raise KeyError(data)\n"
PACKAGE = """\
[project]
name = "the-shop"
version = "1"
dependencies = [{}]

[build-system]
requires = ["BACKEND"]
build-backend = "hatchling.build"

[tool.hatch.build.targets.wheel]
packages = ["src/shop"]
""".replace("BACKEND", pinned("hatchling"))


class Node:
    """A node that records its calls. `replies` replaces the answers of some handlers."""

    def __init__(self, folder):
        self.folder, self.calls, self.replies = str(folder), [], {}

    def __call__(self, handler, message, _timeout_s):
        self.calls.append((handler, len(message)))
        if handler in self.replies:
            return encode(self.replies[handler])
        return HANDLERS[handler](message, self.folder)

    def pretend(self, **facts):
        self.replies["describe"] = dataclasses.asdict(machine.this_machine()) | facts


@pytest.fixture
def node(tmp_path, monkeypatch):
    # The cache folder of a process is decided once, so the test redirects only the cluster's part.
    (root := tmp_path / "cache").mkdir()
    monkeypatch.setattr(cache, "user_cache", type("Folder", (), {"folder": lambda: root}))
    real = user_cache.folder()
    monkeypatch.setenv("PYTHONPYCACHEPREFIX", str(root))
    for entry in real.iterdir():
        if entry.name != "cluster":
            (root / entry.name).symlink_to(entry)
    return Node(tmp_path / "node")


@pytest.fixture
def project(tmp_path, monkeypatch):
    root = tmp_path / "project"
    write(root, {"pyproject.toml": "[tool.fuzzfarm]\n", "fuzz_shop.py": HARNESS, "shop.py": SHOP})
    monkeypatch.chdir(root)
    monkeypatch.delenv("FUZZ_HOME", raising=False)
    masking.current.cache_clear()
    yield root
    masking.current.cache_clear()


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def configure(root, lines):
    write(root, {"pyproject.toml": f"[tool.fuzzfarm.distributed]\n{lines}\n"})


def shipment(*selections, warn=lambda _: None, **fields):
    return shipped(RunRequest(selections=selections or ["fuzz_shop.py"], **fields), "", warn)


def sent(*selections, **fields):
    warnings = []
    with shipment(*selections, warn=warnings.append, **fields) as it:
        return {*map(os.path.relpath, (*it.manifest.files, *it.manifest.links))}, warnings


def delivered(node, *selections, **fields):
    with shipment(*selections, **fields) as it:
        delivery = it.deliver(node)
        return open_workspace(node.folder, delivery.workspace), delivery


def fuzz(*words, cwd, variables=()):
    done = subprocess.run(
        [pathlib.Path(sys.executable).with_name("fuzz"), *words],
        cwd=cwd,
        env={**os.environ, **dict(variables)},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert "Traceback" not in done.stderr, done.stderr
    return done


USUAL = {"pyproject.toml", "fuzz_shop.py", "shop.py"}


@pytest.mark.integration
@pytest.mark.parametrize("has_git", [True, False])
def test_ignored_files_and_environments_stay(project, has_git):
    kept = {".gitignore": "*.log\n!keep.log\nbuild/\n", "keep.log": "", "a/.gitignore": "/x\n"}
    kept |= {"a/b/x": "", "inner/kept": "", "inner/.gitignore": "own\n"}
    write(project, kept | dict.fromkeys(("a.log", "build/keep.log", "a/x", "inner/own"), ""))
    write(project, dict.fromkeys(("env/pyvenv.cfg", "env/lib/x.py", "a/__pycache__/x.pyc"), ""))
    for folder in (project, project / "inner") if has_git else ():
        subprocess.run(["git", "init", "-q", folder], check=True)
    assert sent(home=project / "state") == (USUAL | kept.keys(), [])


def test_secrets_are_withheld_and_named_in_one_line(project, monkeypatch):
    monkeypatch.setenv("SHOP_TOKEN", "dummy-Qx7Lr2Vn8Zk4")
    header = "-----BEGIN PRIVATE KEY-----"
    key = f"{header}\n{base64.b64encode(bytes(range(48))).decode()}\n"
    secrets = {".env": "A=1", "a/.netrc": "x", "a/server.pem": key, "own": "dummy key file"}
    secrets["notes.txt"] = "log in with dummy-Qx7Lr2Vn8Zk4"
    write(project, secrets | {".env.example": "A=", "pem.py": f"HEADER = {header!r}\n"})
    (project / "out").symlink_to(project.parent)
    files, (line,) = sent(cluster="tls://127.0.0.1:1", tls_key="own")
    assert files == USUAL | {".env.example", "pem.py"}
    assert all(f"{name} (" in line for name in (*secrets, "out"))
    assert "the value of SHOP_TOKEN" in line

    configure(project, 'include = ["a/server.pem", "a", "notes.txt", "own"]')
    files, _ = sent(cluster="tls://127.0.0.1:1", tls_key="own")
    assert files & secrets.keys() == {"a/server.pem"}


def test_include_and_exclude(project):
    write(project, {".gitignore": "*.dat\n", "a/b.dat": "", "docs/x": "", "../common/y": ""})
    configure(project, 'include = ["**/*.dat", "../common"]\nexclude = ["docs/", ".*"]')
    assert sent()[0] == USUAL | {"a/b.dat", "../common/y"}


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ("includes = []", "unknown key 'includes'"),
        ('exclude = "docs"', "wrong type"),
        ('include = ["nothing"]', "nothing matches no file"),
        ('python = ".venv/bin/python"', "relative path"),
        ("max-mib = 1", r"the limit is 1 MiB \(data 2 MiB"),
    ],
)
def test_bad_settings_get_one_line(project, lines, message):
    write(project, {"data/large": "x" * (2 << 20)})
    configure(project, lines)
    with pytest.raises(FarmError, match=message):
        sent()


def test_built_in_targets_send_no_sources(project):
    assert sent("resp")[0] == {"pyproject.toml"}
    (project / "pyproject.toml").unlink()
    assert sent("resp")[0] == set()


@pytest.mark.integration
@pytest.mark.core
def test_a_second_delivery_sends_only_changed_and_damaged_content(project, node):
    (project / "large").write_bytes(large := os.urandom(3 * BATCH_BYTES))
    (project / "large").chmod(0o751)
    (project / "link").symlink_to(project / "large")
    first, delivery = delivered(node)
    assert delivery.sent_bytes > len(large)
    assert max(size for _, size in node.calls) < 1.5 * BATCH_BYTES
    assert (first.cwd / "link").resolve() == first.cwd / "large"
    assert (first.cwd / "large").stat().st_mode & 0o777 == 0o751
    first.remove()

    write(project, {"shop.py": "# changed"})
    piece = max(cache.shared_folder("content").iterdir(), key=lambda it: it.stat().st_size)
    piece.write_bytes(b"damaged")
    second, delivery = delivered(node)
    assert 1 << 20 < delivery.sent_bytes < (1 << 20) + 5000
    assert (second.cwd / "large").read_bytes() == large
    assert (second.cwd / "shop.py").read_text() == "# changed"


def test_the_cache_drops_the_oldest_pieces(node):
    content = cache.Cache()
    for age, piece in enumerate((b"new", b"old", b"older")):
        before = set(cache.shared_folder("content").iterdir())
        content.store(piece)
        (path,) = set(cache.shared_folder("content").iterdir()) - before
        os.utime(path, (0, path.stat().st_mtime - age * 2 * cache.IN_USE_S))
    content.trim(2 * path.stat().st_blocks * 512)
    left = {it.read_bytes() for it in cache.shared_folder("content").iterdir()}
    assert left == {b"new", b"old"}


@pytest.mark.parametrize(
    ("facts", "message"),
    [({"code": "0" * 12}, "code 0{12}.*install the same"), ({"system": "Darwin"}, "runs Darwin")],
)
def test_a_wrong_node_is_left_out(project, node, facts, message):
    node.pretend(**facts)
    with shipment() as it, pytest.raises(NodeError, match=message):
        it.survey(node)


def test_another_version_of_a_subject_is_not_run(project, node):
    node.replies["examine"] = {"unmet": [], "versions": {"sqlparse": "0.5.0.1"}}
    with shipment("sql:total@sqlparse", "sql:total@sqlparse==0.4.3", "resp:parse") as it:
        missing = it.survey(node).missing
    assert list(missing) == ["sql:total@sqlparse"]
    assert "the node has sqlparse 0.5.0.1, and this machine has" in missing["sql:total@sqlparse"]


@pytest.mark.integration
def test_importing_dask_does_not_hide_the_versions_of_the_project(tmp_path):
    venv.create(tmp_path, symlinks=True)
    record = {"sqlparse-0.0.1.dist-info/METADATA": "Name: sqlparse\nVersion: 0.0.1\n"}
    write(next(tmp_path.glob("lib/*/site-packages")), record)
    program = """if True:
        from fuzzfarm.targets.discovery.requirements import installed
        exec("import dask", {"__name__": "fuzzfarm.example"})
        print(installed("sqlparse"), installed("click") is not None, installed("sqlparse"))"""
    python = probe(str(tmp_path))
    printed = subprocess.check_output([python.executable, "-c", program], env=variables_for(python))
    assert printed.split() == [b"0.0.1", b"True", b"0.0.1"]


@pytest.mark.integration
def test_a_node_without_the_program_gets_no_files(project, node):
    server = '[tool.fuzzfarm.servers.db]\ntarget = "kv"\ncommand = ["no-such-server", "{port}"]\n'
    write(project, {"pyproject.toml": server})
    workspace, delivery = delivered(node, "kv:agree@db")
    assert "needs program no-such-server" in delivery.missing["kv:agree@server://db"]
    assert not list(workspace.folder.rglob("*.py"))


def test_an_attached_server_cannot_be_distributed(project, node):
    with pytest.raises(FarmError, match=r"server at 127\.0\.0\.1:1, which the nodes cannot reach"):
        sent("kv:agree@tcp://127.0.0.1:1")
    with shipment("kv:agree@tcp://127.0.0.1:1", "resp:parse") as it:
        assert list(it.survey(node).missing) == ["kv:agree@tcp://127.0.0.1:1"]


def test_the_ignored_program_of_a_server_is_sent_and_needs_the_platform(project, node):
    server = '[tool.fuzzfarm.servers.db]\ntarget = "kv"\ncommand = ["sh", "run.sh", "{port}"]\n'
    write(project, {"pyproject.toml": server, ".gitignore": "build/\n", "build/log": ""})
    write(project, {"run.sh": 'exec ./build/server "$1" > build/log\n'})
    shutil.copy(shutil.which("true"), project / "build/server")
    assert sent("kv:agree@db")[0] == USUAL | {".gitignore", "run.sh", "build/server"}
    for facts, reason in (
        ({"architecture": "riscv64"}, "the node is riscv64"),
        ({"libc": "glibc 2.1"}, "the node has glibc 2.1"),
    ):
        node.pretend(**facts)
        with shipment("kv:agree@db", "resp:parse") as it:
            assert [reason in why for why in it.survey(node).missing.values()] == [True]


@pytest.mark.integration
@pytest.mark.core
def test_a_named_environment_imports_the_workspace(project, node):
    write(project, {"src/sqlparse/__init__.py": ""})  # the node has an installed copy of this
    table = '[tool.fuzzfarm.distributed]\npython = "node"\n'
    write(project, {"pyproject.toml": PACKAGE.format('"not-installed"') + table})
    workspace, _ = delivered(node)
    program = "import sqlparse, click; print(sqlparse.__file__)"
    printed = subprocess.check_output([workspace.python, "-I", "-c", program], text=True)
    assert printed.strip() == str(workspace.cwd / "src/sqlparse/__init__.py")

    configure(project, 'python = "/no/such/python"')
    with shipment() as it, pytest.raises(NodeError, match="no Python interpreter at /no/such"):
        it.survey(node)


@pytest.mark.nightly
def test_a_cached_environment_imports_the_new_workspace(project, node):
    settings = PACKAGE.format(json.dumps(pinned("iniconfig")))
    write(project, {"pyproject.toml": settings, "src/shop/__init__.py": ""})
    (project / "shop.py").unlink()
    for number in (1, 2):
        write(project, {"src/shop/__init__.py": f"NUMBER = {number}"})
        workspace, _ = delivered(node)
        program = "import iniconfig, shop; print(shop.NUMBER)"
        assert int(subprocess.check_output([workspace.python, "-I", "-c", program])) == number
    assert len(list(cache.shared_folder("environments").glob("*/made.json"))) == 1


@pytest.mark.integration
@pytest.mark.core
def test_a_failed_build_names_its_cause(project, node):
    write(project, {"requirements.txt": "./vendor/absent\n"})
    with pytest.raises(NodeError, match=r"`uv pip` failed: .*vendor/absent.*`python` in"):
        delivered(node)
    assert not list(pathlib.Path(node.folder).glob("workspaces/*"))


@pytest.mark.nightly
@pytest.mark.usefixtures("unscaled_deadlines")
def test_an_installation_ends_when_the_coordinator_is_gone(project, node, tmp_path):
    os.mkfifo(pipe := tmp_path / "pipe")
    backend = f"import time\npipe = open({str(pipe)!r}, 'w')\nprint(file=pipe, flush=True)\n"
    table = '[build-system]\nrequires = []\nbuild-backend = "slow"\nbackend-path = ["."]\n'
    write(project, {"pyproject.toml": table, "slow.py": f"{backend}time.sleep(120)\n"})
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)

    def until_it_builds(handler, message, timeout_s):
        if select.select([reader], [], [], 0)[0]:
            raise NodeError("the scheduler is gone")
        return node(handler, message, timeout_s)

    with shipment() as it, pytest.raises(NodeError, match="scheduler is gone"):
        it.deliver(until_it_builds)
    assert os.read(reader, 1) == b"\n"
    assert select.select([reader], [], [], 60)[0], "the build still holds the pipe open"
    assert os.read(reader, 1) == b""
    os.close(reader)
    assert not list(pathlib.Path(node.folder).glob("workspaces/*"))


@pytest.mark.nightly
def test_a_moved_project_gives_the_same_names_and_crashes(project, node):
    outside = project.parent / "outside"
    write(outside, {"seeds/a": "seeded input", "fuzz_other.py": HARNESS})
    (project / "below").mkdir()
    os.chdir(project / "below")
    selections, seeds = ["../fuzz_shop.py", str(outside / "fuzz_other.py")], str(outside / "seeds")
    usual = ("--executions", "50", "--jobs", "1", "--json")

    def found(done):
        events = [json.loads(line) for line in done.stdout.splitlines()]
        crashes = {it["crash"] for it in events if it["event"] == "CrashTold"}
        return crashes, {it["job"] for it in events if it["event"] == "JobFinished"}

    local = found(fuzz("run", *selections, "--seeds", seeds, *usual, cwd="."))
    with shipment(*selections, seeds=[seeds]) as it:
        workspace, request = open_workspace(node.folder, it.deliver(node).workspace), it.request
    for folder in (project, outside):
        shutil.rmtree(folder)
    words = ("run", *request.selections, "--seeds", *request.seeds, *usual)
    assert found(fuzz(*words, cwd=workspace.cwd, variables=workspace.environment)) == local
    assert tuple(map(len, local)) == (1, 2)


@pytest.mark.nightly
def test_cluster_check_lists_nodes_and_jobs(project):
    server = '[tool.fuzzfarm.servers.db]\ntarget = "kv"\ncommand = ["no-such-server", "{port}"]\n'
    write(project, {"pyproject.toml": server})
    done = fuzz(
        "distributed", "check", "local", "fuzz_shop.py", "kv:agree@db", "--json", cwd=project
    )
    result = json.loads(done.stdout)
    assert (done.returncode, result["nowhere"]) == (3, ["kv:agree@server://db"])
    for one in result["nodes"]:
        assert (one["cores"], one["machine"]["system"]) == (1, "Linux")
        assert one["can_run"] == ["pyharness:atheris@file://fuzz_shop.py"]
    done = fuzz("distributed", "check", "local", "resp:parse@reference", cwd=project)
    assert done.returncode == 0
    assert "can run 1 of 1 job: resp:parse@reference" in done.stdout
