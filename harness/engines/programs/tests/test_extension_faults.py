"""A memory fault in an extension is named by its function, is shrunk, and fails the run."""

import json
import subprocess
import sysconfig

import pytest

from fuzzfarm.harness.engines.programs import reported_programs
from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.tests.extension import require_clang
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, Step, dumps, loads
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.toolkit import doubts, input_sequences

SOURCE = r"""
#include <Python.h>
static int *volatile nowhere;
static PyObject *peek(PyObject *module, PyObject *data) {
    if (!PyBytes_Check(data)) return PyErr_Format(PyExc_TypeError, "bytes are required");
    return PyLong_FromLong(memchr(PyBytes_AS_STRING(data), 1, Py_SIZE(data)) ? *nowhere : 0);
}
static PyObject *merge(PyObject *self, PyObject *other) {
    return PyLong_FromLong(self == other ? *nowhere : 0);
}
static PyObject *next(PyObject *self) { return PyLong_FromLong(*nowhere); }
static int init(PyObject *self, PyObject *arguments, PyObject *keywords) { return 0; }
static PyMethodDef methods[] = {{"merge", merge, METH_O}, {NULL}};
static PyTypeObject Bag = {
    PyVarObject_HEAD_INIT(NULL, 0) "bags._fast.Bag", sizeof(PyObject), .tp_methods = methods,
    .tp_flags = Py_TPFLAGS_BASETYPE, .tp_new = PyType_GenericNew, .tp_init = init};
static PyTypeObject Walk = {
    PyVarObject_HEAD_INIT(NULL, 0) "walker", sizeof(PyObject),
    .tp_iter = PyObject_SelfIter, .tp_iternext = next};
static PyObject *walk(PyObject *module, PyObject *none) { return PyObject_New(PyObject, &Walk); }
static PyMethodDef functions[] = {{"peek", peek, METH_O}, {"walk", walk, METH_NOARGS}, {NULL}};
static PyModuleDef definition = {PyModuleDef_HEAD_INIT, "bags._fast", NULL, -1, functions};
PyMODINIT_FUNC PyInit__fast(void) {
    PyObject *module = PyModule_Create(&definition);
    return PyType_Ready(&Walk) || PyModule_AddType(module, &Bag) ? NULL : module;
}
"""
FILES = {
    "pyproject.toml": '[project]\nname = "bags"\nversion = "1"\n',
    "fast.c": SOURCE,
    "bags/__init__.py": "from bags._fast import Bag, peek, walk\nclass Sack(Bag): pass\n",
    "tests/test_bags.py": "from bags import Bag\ndef test_merge(): Bag('tea').merge(Bag())\n",
}
FIRST = ["ref", 0]
NEW = Step("call", "bags:Bag")
MERGE = Step("method", "bags:Bag.merge", [FIRST, FIRST])
HUGE = Step("call", "bags:peek", [2**40])


@pytest.fixture
def farm(tmp_path):
    require_clang()
    project = write(tmp_path / "project", FILES)
    command = ["clang", "-shared", "-fPIC", f"-I{sysconfig.get_path('include')}", "fast.c"]
    subprocess.run([*command, "-o", "bags/_fast.so"], cwd=project, check=True)
    return Farm(tmp_path / "home", project)


def run_on(farm, selection, inputs):
    """Run a selection from these inputs, and return the stored input for each title."""
    (seeds := farm.home.with_name("seeds")).mkdir()
    for number, data in enumerate(inputs):
        (seeds / str(number)).write_bytes(data)
    options = ("--jobs", "1", "--seed", "1", "--executions", "40", "--seeds", str(seeds))
    done = farm.fuzz("run", selection, *options)
    assert (done.code, "possible" in done.stdout) == (1, False), done.stdout + done.stderr
    return {
        json.loads(file.read_text())["title"]: file.with_name("input").read_bytes()
        for file in farm.home.glob("crashes/*/crash.json")
    }


@pytest.mark.integration
def test_each_function_of_a_package_has_its_own_small_crash(farm):
    programs = (
        [Step("call", "bags:Sack", ["tea"]), NEW, MERGE._replace(name="bags:Sack.merge"), NEW],
        [NEW, Step("call", "bags:peek", [["bytes", "ab\1cd"]]), MERGE],
        [Step("call", "bags:walk")],
    )
    found = run_on(farm, "bags", [dumps(Program(steps)) for steps in programs])
    merge, peek, walk = (
        loads(found.pop(f"SIGSEGV in bags._fast.{name}")) for name in ("Bag.merge", "peek", "walk")
    )
    assert not found
    assert [step.arguments for step in merge.steps] == [[], [FIRST, FIRST]]
    assert [step.arguments for step in peek.steps] == [[["bytes", "\1"]]]
    assert walk.lazy == {"bags:walk": "iterator"}
    (recording,) = farm.home.glob("recordings/*.jsonl")
    last = stored.parse(recording.read_bytes().splitlines()).calls[-1].program
    assert [step.arguments for step in last.steps] == [["tea"], [], [FIRST, ["ref", 1]]]


@pytest.mark.integration
def test_the_crash_of_a_named_function_is_named_shrunk_and_exported(farm):
    assert run_on(farm, "bags:peek", [b"ab\1cd"]) == {"SIGSEGV in bags._fast.peek": b"\1"}
    done = farm.triage("export", *farm.crashes, "--format", "pytest")
    assert (done.code, '"fuzz", "replay"' in done.stdout, "warning" in done.stderr) == (
        0,
        True,
        False,
    )


@pytest.mark.parametrize(
    ("ending", "programs", "doubt"),
    [
        ("death SIGSEGV", [[NEW, MERGE]], ""),
        ("death SIGSEGV", [[HUGE]], ""),
        ("death SIGBUS", [[Step("call", "bags:peek", [["callback", "echo"]])]], ""),
        ("death SIGSEGV", [[NEW, Step("method", "bags._fast:_View.__len__", [FIRST])]], ""),
        ("death SIGABRT", [[NEW, MERGE], [NEW]], ""),
        ("memory SIGSEGV", [[NEW, MERGE]], ""),
        ("memory SIGSEGV", [[HUGE]], "extreme-number"),
        ("death SIGABRT", [[HUGE]], "extreme-number"),
        ("death SIGSEGV", [[Step("call", "bags:_Raw"), MERGE]], "not-offered"),
        ("death SIGSEGV", [[Step("call", "bags._fast:Raw")], [NEW]], "not-offered"),
        ("death SIGKILL", [[NEW]], "no-evidence"),
    ],
)
def test_a_fault_is_a_likely_bug_if_only_public_calls_led_to_it(ending, programs, doubt):
    inputs = [dumps(Program(steps)) for steps in programs]
    data = input_sequences.joined(inputs) if inputs[1:] else inputs[0]
    data = reported_programs.ranked(data, Failure(*ending.split()), "bags")
    assert bool(doubts.of(data)) == bool(doubt)
    assert doubts.grounds_of(data, "").rules[-1] == (doubt or "native-crash")
