"""A job reports any kind of hang in a Go test, and goes on to the end of its budget."""

from __future__ import annotations

import json
import subprocess

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import repository, require

TESTS = """package p

import (
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

func spin() {
	for {
	}
}

func doze() { time.Sleep(time.Hour) }

func deadlock() {
	var lock sync.Mutex
	lock.Lock()
	lock.Lock()
}

// blockSignals cannot be preempted, so no other goroutine runs.
func blockSignals() {
	runtime.LockOSThread()
	all := ^uint64(0)
	syscall.RawSyscall6(syscall.SYS_RT_SIGPROCMASK, 0, uintptr(unsafe.Pointer(&all)), 0, 8, 0, 0)
	spin()
}

func FuzzHang(f *testing.F) {
	f.Add([]byte{1})
	f.Add([]byte("plain"))
	f.Fuzz(func(t *testing.T, data []byte) {
		sum := 0
		for _, value := range data {
			sum += int(value)
		}
		if sum%50 == 1 {
			HANG()
		}
	})
}
"""


@pytest.mark.nightly
@pytest.mark.parametrize("hang", ["spin", "doze", "deadlock", "blockSignals"])
def test_a_job_goes_on_after_a_hang_in_a_seed_and_in_the_inputs_of_a_grammar(tmp_path, hang):
    require("go")
    files = {
        "go.mod": "module example.test/p\n\ngo 1.22\n",
        "p_test.go": TESTS.replace("HANG", hang),
    }
    farm = Farm(tmp_path / "home", repository(tmp_path / "project", files))
    farm.variables.update(
        json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
    )
    options = ("-timeout=1", "--format", "cron", "--jobs", "1", "--seed", "1")
    done = farm.fuzz("run", ".", *options, "--executions", "200")
    assert done.code == 1, done.stdout + done.stderr
    assert [(it["kind"], it["state"]) for it in farm.crashes.values()] == [("hang", "confirmed")]
    (finished,) = farm.said("JobFinished")
    assert finished["executions"] >= 200
    assert any(it["executions"] for it in finished["strategies"] if it["name"] != "native")
