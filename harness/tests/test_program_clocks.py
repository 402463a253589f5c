"""The virtual clock of a compiled program causes no false hang, and hides no true one."""

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.programs import replace

pytestmark = pytest.mark.integration

RUST_WAITS = {
    "own-thread": """
        let (_sender, receiver) = std::sync::mpsc::channel::<()>();
        assert!(receiver.recv_timeout(Duration::from_micros(100)).is_err());""",
    "other-thread": """
        let wait = || {
            let (lock, signal) = (std::sync::Mutex::new(()), std::sync::Condvar::new());
            let pause = Duration::from_micros(100);
            let ended = signal.wait_timeout_while(lock.lock().unwrap(), pause, |_| true).unwrap().1;
            ended.timed_out()
        };
        let (sender, receiver) = std::sync::mpsc::channel();
        std::thread::spawn(move || sender.send(wait()));
        assert!(receiver.recv().unwrap());""",
    "long-timeout": """
        static ONCE: std::sync::Once = std::sync::Once::new();
        ONCE.call_once(|| std::thread::park_timeout(Duration::from_secs(5)));""",
    "polling": """
        static ONCE: std::sync::Once = std::sync::Once::new();
        let began = Instant::now();
        ONCE.call_once(|| while began.elapsed() < Duration::from_micros(100) {});""",
}
C_WAIT = """
    pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t signal;
    pthread_condattr_t kind;
    pthread_condattr_init(&kind);
    pthread_condattr_setclock(&kind, CLOCK_MONOTONIC);
    pthread_cond_init(&signal, &kind);
    struct timespec deadline;
    clock_gettime(CLOCK_MONOTONIC, &deadline);
    deadline.tv_nsec += 1000;
    pthread_mutex_lock(&lock);
    while (!pthread_cond_timedwait(&signal, &lock, &deadline)) continue;
"""
GO_WORKER = """
var workers = make(chan chan bool)
var never = make(chan bool)

func init() {
	go func() {
		for done := range workers {
			close(done)
		}
	}()
}
"""


def run(farm, executions=10):
    return farm.fuzz("run", "kv:machine", "--executions", str(executions), "--jobs", "1")


@pytest.mark.nightly
@pytest.mark.parametrize("kind", RUST_WAITS)
def test_a_timed_wait_in_rust_ends(tmp_path, kind):
    farm = programs.project_of(tmp_path, programs.KV_IN_RUST)
    replace(farm.project / "src/lib.rs", "-> bool {", "-> bool {" + RUST_WAITS[kind])
    done = run(farm)
    assert (done.code, farm.crashes) == (0, {}), done.stdout


@pytest.mark.nightly
def test_a_timed_wait_in_c_ends(tmp_path):
    farm = programs.project_of(tmp_path, programs.KV_IN_C)
    replace(farm.project / "keel.c", "int64_t ttl_ms) {", "int64_t ttl_ms) {" + C_WAIT)
    done = run(farm)
    assert (done.code, farm.crashes) == (0, {}), done.stdout


@pytest.mark.nightly
def test_an_endless_wait_in_rust_is_a_hang(tmp_path):
    farm = programs.project_of(tmp_path, programs.KV_IN_RUST)
    waiting = "-> bool { while key == key { std::thread::park_timeout(Duration::from_secs(1)) }"
    replace(farm.project / "src/lib.rs", "-> bool {", waiting)
    replace(farm.project / "pyproject.toml", "command =", "call-seconds = 0.3\ncommand =")
    done = run(farm, 2)
    assert (done.code, "hang in Store::delete" in done.stdout) == (1, True), done.stdout


@pytest.mark.nightly
def test_the_timers_of_tokio_follow_the_clock(tmp_path):
    farm = programs.with_registries(programs.empty_project(tmp_path, "rust"))
    tokio = '[dependencies]\ntokio = { version = "~1.47", features = ["rt", "time", "net"] }\n'
    replace(farm.project / "Cargo.toml", '"2021"\n', f'"2021"\n{tokio}')
    (farm.project / "src/lib.rs").write_text(programs.KV_IN_RUST.source)
    glue = programs.add_glue(farm, programs.KV_IN_RUST)
    pause = "tokio::time::sleep(std::time::Duration::from_millis(1)).await"
    replace(glue, "fn delete(", "async fn delete(")
    replace(glue, "ok(self.0.delete(key))", f"let reply = ok(self.0.delete(key)); {pause}; reply")
    done = run(farm)
    assert (done.code, farm.crashes) == (0, {}), done.stdout
    replace(farm.project / "src/lib.rs", "self.0.remove(key);", "")
    done = run(farm, 30)
    assert (done.code, '.delete("a").await;' in done.stdout) == (1, True), done.stdout


def go_store(tmp_path, statement):
    farm = programs.project_of(tmp_path, programs.KV_IN_GO)
    source = farm.project / "keel.go"
    source.write_text(source.read_text() + GO_WORKER)
    replace(source, "\tvar deadline", f"\t{statement}\n\tvar deadline")
    replace(farm.project / "pyproject.toml", "command =", "call-seconds = 0.3\ncommand =")
    return farm


@pytest.mark.parametrize(
    "statement",
    [
        pytest.param("go func() { <-never }()", id="waits-outside"),
        pytest.param("done := make(chan bool); workers <- done; <-done", id="crosses"),
    ],
)
def test_go_code_that_cannot_run_in_a_bubble_is_not_tested(tmp_path, statement):
    farm = go_store(tmp_path, statement)
    done = run(farm)
    assert (done.code, farm.crashes) == (3, {}), done.stdout
    assert "replace `go test -c` with `go build`" in done.stdout


@pytest.mark.nightly
def test_a_finalizer_that_stops_a_janitor_is_no_obstacle(tmp_path):
    statement = (
        "stop := make(chan bool); go func() { <-stop }(); runtime.SetFinalizer(s, nil); "
        "runtime.SetFinalizer(s, func(*Store) { close(stop) }); runtime.GC()"
    )
    farm = go_store(tmp_path, statement)
    replace(farm.project / "keel.go", "package keel\n", 'package keel\n\nimport "runtime"\n')
    done = run(farm)
    assert (done.code, farm.crashes) == (0, {}), done.stdout


@pytest.mark.nightly
def test_a_true_deadlock_in_go_is_a_crash(tmp_path):
    done = run(go_store(tmp_path, "<-make(chan bool)"), 2)
    assert (done.code, "hang in keel.Store.Set" in done.stdout) == (1, True), done.stdout
