"""The symbolizer finds its program, reads inlined calls, and never waits forever."""

from __future__ import annotations

import contextlib
import shutil
import sys

import pytest

from fuzzfarm.harness.failures.native import symbolizer
from fuzzfarm.harness.failures.native.frame_lines import CodeAddress, Symbol, unsymbolized

ANSWERS = """
for text in sys.stdin:
    inlined = "inner\\n/a.c:1:67\\nouter\\n/a.c:2 (discriminator 3)\\n"
    print(text + (inlined if int(text, 16) else "??\\n??:0:0\\n"), flush=True)
"""


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Return a function that puts a Python program on an otherwise empty PATH."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("ASAN_SYMBOLIZER_PATH", raising=False)

    def write(name, code=""):
        path = tmp_path / name
        path.write_text(f"#!{sys.executable}\nimport signal, sys\n{code}", "utf-8")
        path.chmod(0o755)
        return str(path)

    return write


def test_each_better_program_is_preferred(install, monkeypatch):
    assert install("addr2line") == symbolizer.find_program()
    assert symbolizer.find_program(llvm_only=True) is None
    for name in ("llvm-addr2line", "llvm-symbolizer-9", "llvm-symbolizer-14", "llvm-symbolizer"):
        assert install(name) == symbolizer.find_program()
    monkeypatch.setenv("ASAN_SYMBOLIZER_PATH", "chosen")
    assert symbolizer.find_program() == shutil.which("llvm-symbolizer")
    assert install("chosen") == symbolizer.find_program()


def test_inlined_calls_become_frames(install):
    module = install("addr2line", ANSWERS)
    report = f"READ\n    #0 0x7f10  ({module}+0x10) (BuildId: ab)\n    #1 0x7f20  ({module}+0x20)\n"
    with contextlib.closing(symbolizer.Symbolizer()) as running:
        assert running.symbols_at(CodeAddress(module, 16))[1] == Symbol(
            "outer", "/a.c:2", "/a.c", 2
        )
        assert symbolizer.symbolized(report, running.symbols_at).splitlines() == [
            "READ",
            "    #0 0x10 in inner /a.c:1:67",
            "    #1 0x10 in outer /a.c:2",
            "    #2 0x20 in inner /a.c:1:67",
            "    #3 0x20 in outer /a.c:2",
        ]
        assert "#3 0x7f20" in symbolizer.symbolized(report, running.symbols_at, keep_addresses=True)


@pytest.mark.parametrize("code", ["signal.pause()", "sys.exit(1)", "pass"])
def test_a_program_that_hangs_or_exits_gives_no_symbols(install, monkeypatch, code):
    module = install("addr2line", code)
    monkeypatch.setattr(symbolizer, "LOOKUP_LIMIT_S", 0.2)
    with contextlib.closing(symbolizer.Symbolizer()) as running:
        assert running.symbols_at(CodeAddress(module, 1)) == []
        monkeypatch.setattr(symbolizer, "LOOKUP_LIMIT_S", 3600)
        assert running.symbols_at(CodeAddress(module, 2)) == []


def test_only_frames_without_a_function_have_a_location():
    report = """
    #0 0x7f10  (/a (copy)/x.so+0x10)
    #1 <null> <null> (x+0x20) (BuildId: ab)
    #2 0x7f30 in (anonymous namespace)::f() (/x+0x30)
    #3 (anonymous namespace)::f() a.cc:1 (x+0x40)
    """
    assert [*unsymbolized(report)] == [(0, ("/a (copy)/x.so", 16)), (1, ("x", 32))]
