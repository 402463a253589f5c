"""Servers and clusters are built with their setting `build`, in each version that runs."""

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.programs import commit, replace

pytestmark = pytest.mark.integration

SHORT = ("--executions", "20", "--jobs", "1")
SERVER = """#include <arpa/inet.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

void handle(void);

int main(int count, char **words) {
    struct sockaddr_in at = {AF_INET, htons(atoi(words[count - 1])), {htonl(INADDR_LOOPBACK)}};
    struct pollfd open[256] = {{socket(AF_INET, SOCK_STREAM, 0), POLLIN}};
    char message[65536];
    int used = 1;
    if (bind(open[0].fd, (struct sockaddr *)&at, sizeof at) || listen(open[0].fd, 64)) return 1;
    while (poll(open, used, -1) > 0) {
        for (int i = used - 1; i > 0; i--) {
            if (!open[i].revents) continue;
            if (read(open[i].fd, message, sizeof message) > 0) {
                handle();
                send(open[i].fd, "ok\\n", 3, MSG_NOSIGNAL | MSG_DONTWAIT);
            } else {
                close(open[i].fd);
                open[i] = open[--used];
            }
        }
        if (open[0].revents && used < 256)
            open[used++] = (struct pollfd){accept(open[0].fd, 0, 0), POLLIN};
    }
}
"""
SCRIPT = """mkdir -p out
cc -shared -fPIC -o out/libhandle.so handle.c
cc -o out/server server.c -Lout -lhandle -Wl,-rpath,"$PWD/out"
"""
ENTRY = '[tool.fuzzfarm.servers.mine]\ntarget = "wire"\ncommand = ["out/server", "{port}"]\n'
BUILD = 'build = "sh -e build.sh"\n'
CORRECT, WRONG = "/* nothing */", "abort();"


@pytest.fixture
def farm(tmp_path):
    farm = programs.empty_project(tmp_path, "c")
    files = {
        "server.c": SERVER,
        "handle.c": f"#include <stdlib.h>\nvoid handle(void) {{ {CORRECT} }}\n",
        "build.sh": f"pwd >> {tmp_path}/builds\n{SCRIPT}",
        "pyproject.toml": ENTRY + BUILD,
        ".gitignore": "out\n",
    }
    for name, text in files.items():
        (farm.project / name).write_text(text)
    return farm


def gate(farm):
    return farm.fuzz("gate", "--base", "main", *SHORT)


def builds(farm):
    """Return the numbers of the builds in the working tree and in other revisions."""
    folders = farm.project.with_name("builds").read_text().split()
    own = folders.count(str(farm.project))
    return own, len(folders) - own


@pytest.mark.nightly
def test_the_gate_bisect_and_verify_test_the_current_source(farm):
    good = commit(farm)
    replace(farm.project / "handle.c", CORRECT, WRONG)
    assert gate(farm).code == 1
    assert builds(farm) == (1, 1)
    bad = commit(farm)
    assert farm.fuzz("run", "wire@mine", *SHORT).code == 1
    (crash,) = farm.crashes
    done = farm.triage("bisect", crash, "--good", good)
    assert (done.code, bad[:7] in done.stdout) == (0, True), done.stdout + done.stderr
    replace(farm.project / "handle.c", WRONG, "wrong")
    assert farm.triage("verify", crash).code == 3
    replace(farm.project / "handle.c", "wrong", CORRECT)
    assert farm.fuzz("replay", crash).code == 0
    assert farm.triage("verify", crash).code == 0


@pytest.mark.nightly
def test_a_second_gate_finds_an_old_bug_in_the_kept_server_and_its_library(farm):
    replace(farm.project / "handle.c", CORRECT, WRONG)
    commit(farm)
    replace(farm.project / "handle.c", WRONG, f"{WRONG} /* a comment */")
    for _ in range(2):
        done = gate(farm)
        assert (done.code, "old (the base has it too)" in done.stdout) == (0, True), done.stdout
    assert builds(farm) == (2, 1)


@pytest.mark.nightly
def test_the_change_that_adds_the_setting_does_not_fail_for_an_old_bug(farm):
    replace(farm.project / "handle.c", CORRECT, WRONG)
    (farm.project / "pyproject.toml").write_text(ENTRY)
    commit(farm)
    (farm.project / "pyproject.toml").write_text(ENTRY + BUILD)
    done = gate(farm)
    assert (done.code, "old (the base has it too)" in done.stdout) == (0, True), done.stdout


@pytest.mark.nightly
@pytest.mark.parametrize("changed", ["server.c", "limits.h"])
def test_a_binary_without_a_build_must_be_newer_than_the_change(farm, changed):
    def build_by_hand():
        (farm.project / "pyproject.toml").write_text(ENTRY + BUILD)
        assert farm.fuzz("run", "wire@mine", *SHORT).code == 0
        (farm.project / "pyproject.toml").write_text(ENTRY)

    build_by_hand()
    commit(farm)
    with (farm.project / changed).open("a") as file:
        file.write("#define LIMIT 1\n")
    done = gate(farm)
    assert (done.code, done.stdout.count("`build")) == (3, 1), done.stdout
    assert "out/server" in done.stdout
    build_by_hand()
    assert gate(farm).code == 0


@pytest.mark.parametrize(
    "entry",
    [
        ENTRY,
        ENTRY.replace('"wire"', '"kv"'),
        ENTRY.replace('"wire"', '"api"\nschema = "/openapi.json"'),
        ENTRY.replace('target = "wire"', 'ports = { a = "wire", b = "kv" }').replace(
            "{port}", "{a_port},{b_port}"
        ),
        '[tool.fuzzfarm.clusters.mine]\ncommand = ["out/server", "{address}"]\n'
        'client = "resp://{address}:6379"\npromises = ["durable"]\n',
    ],
    ids=["wire", "kv", "api", "ports", "cluster"],
)
def test_a_failed_build_runs_once_and_is_not_tested(farm, entry):
    (farm.project / "pyproject.toml").write_text(entry + BUILD)
    replace(farm.project / "handle.c", CORRECT, "return 1 +;")
    done = farm.fuzz("run", *SHORT)
    assert done.code == 3, done.stdout + done.stderr
    assert "error: expected expression" in " ".join(done.stdout.split())
    assert builds(farm) == (1, 0)


@pytest.mark.parametrize("command", [("run",), ("gate", "--base", "main")], ids=str)
def test_another_server_that_passes_does_not_excuse_a_failed_build(farm, command):
    other = (ENTRY + BUILD).replace("mine", "other").replace("sh -e build.sh", "echo no; false")
    (farm.project / "pyproject.toml").write_text(ENTRY + BUILD + other)
    commit(farm)
    replace(farm.project / "handle.c", CORRECT, "/* a comment */")
    done = farm.fuzz(*command, *SHORT)
    assert (done.code, "tested 1 of 2" in done.stdout) == (3, True), done.stdout + done.stderr


def test_a_cluster_runs_the_program_that_its_build_makes(farm):
    programs.require("redis-server")
    (farm.project / "pyproject.toml").write_text("""[tool.fuzzfarm.clusters.mine]
nodes = 1
command = ["{project}/node", "--bind", "{address}", "--dir", "{dir}", "--protected-mode", "no"]
build = 'ln -sf "$(command -v redis-server)" node'
client = "resp://{address}:6379"
promises = ["convergence"]
faults = ["pause"]
""")
    done = farm.fuzz("run", "cluster@mine", "--executions", "1", "--jobs", "1")
    assert done.code == 0, done.stdout + done.stderr


NODE = """#include <signal.h>
#include <unistd.h>
void handle(void);
static void resumed(int number) { handle(); }
int main(int count, char **words) {
    if (!fork()) execvp("redis-server", words);
    signal(SIGCONT, resumed);
    for (;;) pause();
}
"""


@pytest.mark.nightly
def test_the_gate_builds_both_versions_of_a_cluster_whose_node_crashes(farm):
    programs.require("redis-server")
    (farm.project / "server.c").write_text(NODE)
    replace(farm.project / "handle.c", CORRECT, WRONG)
    (farm.project / "pyproject.toml").write_text(f"""[tool.fuzzfarm.clusters.mine]
nodes = 1
command = ["{{project}}/out/server", "--bind", "{{address}}", "--protected-mode", "no"]
client = "resp://{{address}}:6379"
promises = ["convergence"]
faults = ["pause"]
{BUILD}""")
    commit(farm)
    replace(farm.project / "handle.c", WRONG, f"{WRONG} /* a comment */")
    done = farm.fuzz("gate", "--base", "main", "--executions", "1", "--jobs", "1")
    assert (done.code, "old (the base has it too)" in done.stdout) == (0, True), done.stdout
    assert "1 of 1 changed file" in done.stdout


def test_the_doctor_accepts_a_server_that_is_not_built_yet(farm):
    done = farm.fuzz("doctor")
    assert (done.code, "a run builds out/server" in done.stdout) == (0, True), done.stdout
    (farm.project / "pyproject.toml").write_text(ENTRY)
    assert farm.fuzz("doctor").code == 3
