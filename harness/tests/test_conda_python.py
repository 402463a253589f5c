"""conda-forge builds Python for an old C library, so it lacks some functions of Linux."""

import re
import subprocess

import pytest

from fuzzfarm.harness.tests.extension import require_clang
from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT, Farm

LACKING = re.compile(
    r"""\b(memfd_create|MFD_\w+|F_(?:ADD|GET)_SEALS|F_SEAL_\w+|pidfd_open|pidfd_send_signal|P_PIDFD
    |copy_file_range|RWF_\w+|MADV_FREE|EPOLLEXCLUSIVE|IPPROTO_MPTCP|IPV6_DONTFRAG|IPV6_\w*PATHMTU
    |SO_INCOMING_CPU|TCP_NOTSENT_LOWAT)\b""",
    re.VERBOSE,
)
"""The names that Debian's Python has and conda-forge's lacks, apart from exotic socket families."""
HARNESS = """
#include <stdlib.h>
int LLVMFuzzerTestOneInput(const unsigned char *data, size_t size) {
    if (size > 1 && data[0] == 'x') abort();
    return 0;
}
"""


@pytest.mark.integration
def test_only_the_module_with_the_fallbacks_names_what_is_lacking():
    found = {
        (path.relative_to(ROOT).as_posix(), name)
        for package in ("corpus", "targets", "harness", "triage", "reports")
        for pattern in ("*.py", "*.py.txt")  # the latter are templates of exported tests
        for path in (ROOT / package).rglob(pattern)
        if "tests" not in path.relative_to(ROOT).parts
        for name in LACKING.findall(path.read_text(encoding="utf-8"))
    }
    module = "targets/support/platform/linux.py"
    assert found == {(module, "memfd_create"), (module, "pidfd_open")}


@pytest.mark.integration
def test_a_libfuzzer_binary_is_fuzzed_without_those_functions(tmp_path):
    require_clang()
    (tmp_path / "parse.c").write_text(HARNESS)
    build = ["clang", "-g", "-fsanitize=fuzzer", "parse.c", "-o", "parse"]
    subprocess.run(build, cwd=tmp_path, check=True, timeout=LIMIT_S)
    (tmp_path / "sitecustomize.py").write_text(
        "import os\nfor name in ('memfd_create', 'pidfd_open'): vars(os).pop(name, None)\n"
    )
    farm = Farm(tmp_path / "home", tmp_path, variables={"PYTHONPATH": f"{ROOT}:{tmp_path}"})
    done = farm.fuzz("run", "./parse", "--executions", "5000", "--jobs", "1")
    assert done.code == 1, done.stderr
    assert "1 new crash" in done.stdout
