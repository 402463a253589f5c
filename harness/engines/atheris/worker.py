"""The atheris worker, which fuzzes one `Fuzz` check until stopped, continuing after failures.

libFuzzer's output goes to the statistics pipe. The stdout and stderr of the code under test go to
the job's log. SIGTERM ends the process immediately, because new corpus inputs and failures are
already on disk or in the pipe. If atheris cannot be imported, `python_loop` replaces libFuzzer.
"""

from __future__ import annotations

import dataclasses
import hashlib
import os
import pathlib
import signal
import sys
import time
import traceback
from collections.abc import Callable
from typing import Any, cast

from fuzzfarm.harness.engines.atheris import libfuzzer_options, server_feedback, side_search
from fuzzfarm.harness.engines.atheris.corpus_intake import Intake, initial_inputs
from fuzzfarm.harness.engines.atheris.harness_search import HarnessSearch, with_dictionary
from fuzzfarm.harness.engines.atheris.hooks import run_with_hooks
from fuzzfarm.harness.engines.atheris.mutator import Bytewise, Seeded, completed, mixed, steered
from fuzzfarm.harness.engines.atheris.word_mutations import WordMutator
from fuzzfarm.harness.instrumentation import (
    branch_counts,
    missing_coverage,
    sys_monitoring,
    traced_counts,
)
from fuzzfarm.harness.instrumentation.comparisons import STRETCH, Compares
from fuzzfarm.harness.instrumentation.coverage import Counters, Incidence, find_counters
from fuzzfarm.harness.instrumentation.traced_counts import TracedCounters
from fuzzfarm.harness.protocol import last_input
from fuzzfarm.harness.protocol.messages import InternalError, Progress
from fuzzfarm.harness.workers import lifecycle, limits, sanitizer
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.failure_recorder import (
    MAX_RECENT_BYTES,
    recent_inputs,
)
from fuzzfarm.harness.workers.lifecycle import INTERNAL_ERROR
from fuzzfarm.harness.workers.loading import Mutate
from fuzzfarm.harness.workers.timing.watchdog import Watch
from fuzzfarm.harness.workers.uncaught_errors import noted as strays
from fuzzfarm.harness.workers.uncaught_errors import raise_first
from fuzzfarm.targets.frontends.pyharness.settings import HarnessSettings
from fuzzfarm.targets.toolkit import deviations, dictionaries, remarks
from fuzzfarm.targets.toolkit.callbacks import Callback
from fuzzfarm.targets.toolkit.kinds import Fuzz

Run = Callable[[bytes, Any], object]
Execute = Any  # a function whose __code__ the watchdog looks for

REPORT_S = 0.5
"""The wall-clock seconds between two progress messages."""
PATIENCE = 100
"""libFuzzer's default `-len_control`, which makes inputs grow slowly.

It is not applied to targets with a grammar, because a limit of a few bytes would prevent deep or
long inputs for minutes.
"""


class AtherisWorker:
    """The state of a worker that runs `atheris.Fuzz`."""

    takes: type[Intake] = Intake
    """The class that imports the shared corpus."""

    def __init__(self, context: WorkerContext) -> None:
        spec, channel, loaded = context.spec, context.channel, context.loaded
        self._has_atheris = sys_monitoring.has_atheris()
        if not self._has_atheris and sys_monitoring.finds_atheris():
            # The supervisor has chosen atheris's corpus index, for which our verdicts do not hold.
            spec = dataclasses.replace(spec, measure=False)
        self._spec = with_dictionary(spec, loaded.adapter)
        self._channel = channel
        self._loaded = loaded
        self._leaks, self._server = context.leaks, context.server
        max_size = loaded.check.max_size_bytes
        is_harness = isinstance(loaded.adapter, Callback)
        self._harness = HarnessSearch(loaded.adapter, spec) if is_harness else None
        self._max_len = self._harness.max_len if self._harness else max_size
        self._recent = recent_inputs(min(MAX_RECENT_BYTES // self._max_len, 1000))
        self._recorder = context.recorder(self._recent)
        self._incidence = Incidence()
        self._counters: Counters | TracedCounters | None = None
        self._reported_s = 0.0
        self._log_fd = os.dup(2)
        self._run = self._usual()
        self._intake = self.takes(spec, channel, max_size) if spec.store else None
        self._between = self._intake is None
        """Whether the worker is in ordinary fuzzing, so that a tick may add work to the next
        execution.
        """
        self._failed: bytes | None = None
        """The coverage counters of the last failing execution."""
        self._switch = Compares(loaded.own).switch
        self._has_coverage = False
        self._runs = spec.executions - (len(spec.inputs) if spec.deterministic else 0)
        self._memory = last_input.create(context.folder, side_search.largest_bytes(loaded))
        self._execute, self._count, self._once = self._make_execute()
        worker = side_search.Worker(self._execute, self._count, self._latest, self._leave_at_limit)
        self._side = side_search.SideSearch(spec, loaded, worker, self._max_len)
        self._watch = Watch(
            loaded.check.timeout_s,
            self._count,
            self._execute.__code__,
            self._on_tick,
            spec.known_hangs,
            tuple(own.__code__ for own in (self._keep, self._take_portion, self._milestone)),
        )

    def _make_execute(self) -> tuple[Execute, Callable[[], int], Callable[[Run], None]]:
        """Build libFuzzer's callback, as a closure to avoid attribute lookups on every execution.

        Return the callback, a function that returns the number of executions started, and a
        function that replaces `run` for the next execution only.
        """
        memory = self._memory
        header = memoryview(memory)[: last_input.HEADER_BYTES].cast("Q")
        start = last_input.HEADER_BYTES
        usual, subject, keep = self._run, self._loaded.adapter, self._keep
        remember = self._recent.append
        clear, write = branch_counts.clear, branch_counts.write
        if not self._has_atheris:
            clear = traced_counts.clear
        milestone, next_milestone = self._milestone, 1
        run = usual
        executions = 0

        def execute(data: bytes) -> None:
            nonlocal executions, next_milestone
            size = len(data)
            memory[start : start + size] = data
            executions += 1
            if executions == next_milestone:
                next_milestone = milestone(executions)
            header[0], header[1] = size + 1, executions
            remember(data)
            clear()
            try:
                run(data, subject)
                if strays:
                    raise_first()
                write()
            except BaseException as error:  # every exception from the check is a finding
                keep(error, data)

        def once(other: Run) -> None:
            nonlocal run

            def back(data: bytes, subject: Any) -> object:
                nonlocal run
                run = usual
                return other(data, subject)

            run = back

        return execute, lambda: executions, once

    def _milestone(self, executions: int) -> int:
        """Do the periodic work due before this execution.

        Return the number of the next such execution.
        """
        if executions % STRETCH == 0 and self._has_atheris:
            self._switch()
        if executions.bit_count() == 1 and executions > 1 and self._leaks is not None:
            self._leaks.look()
        if executions == self._runs > 1:  # libFuzzer ends the process without a warning
            self.report()
        following = (1 << executions.bit_length(), executions - executions % STRETCH + STRETCH)
        return min((*following, self._runs) if self._runs > executions else following)

    def _usual(self) -> Run:
        plain = server_feedback.recording(self._server, self._loaded.run, self._forget)
        if self._harness is not None:
            plain = self._harness.rejecting(plain, self._forget)
        if not (deadly := frozenset(self._spec.deadly)):
            return plain

        def passing_over(data: bytes, subject: Any) -> object:
            known = hashlib.sha256(data).hexdigest() in deadly
            return None if known else plain(data, subject)

        return passing_over

    def _forget(self) -> None:
        """Drop the coverage of an input that the harness has rejected, or that is too slow."""
        self._has_coverage = True
        self._clear_counters()

    def _clear_counters(self) -> None:
        if self._counters is not None:
            self._counters.forget()

    def _latest(self) -> bytes:
        """Return the counters of the latest execution."""
        return b"" if self._counters is None else self._counters.copy()

    def _keep(self, error: BaseException, data: bytes) -> None:
        lifecycle.refuse(error, self._channel)
        try:
            self._recorder.keep(error, data)
        except BaseException:  # our own bug must not look like a bug of the subject
            self._channel.send(InternalError(traceback.format_exc()))
            os._exit(INTERNAL_ERROR)
        if self._counters is not None:
            self._failed = self._counters.copy()
            self._note_coverage(self._failed)
            # Mutating a failing input would mostly find the same failure again.
            self._counters.forget()
        self._side.failed(self._recorder.latest, error, data)

    def _note_coverage(self, counters: bytes) -> None:
        """Record coverage that libFuzzer ignores: that of the first execution and of failing
        executions.
        """
        if not self._has_coverage and counters.strip(b"\0"):
            self._has_coverage = True
            if self._count() >= self._runs > 0:  # the final report was sent before this execution
                self.report()

    def _sampled(self, data: bytes, subject: Any) -> object:
        if self._leaks is not None and not self._spec.deterministic:
            self._leaks.look()
        try:
            return self._run(data, subject)
        finally:
            if self._counters is not None and self._counters.is_complete:
                self._incidence.add(self._counters.copy())

    def _begin(self, data: bytes, subject: Any) -> object:
        self._watch.start()  # earlier, a tick could replace this one-time `run`
        self._channel.send_ready()
        # By now libFuzzer has its own copy of the statistics pipe (-close_fd_mask=2), so give
        # stderr back to the code under test.
        os.dup2(self._log_fd, 2)
        sanitizer.reclaim_reports()
        self._counters = self._counters or find_counters()
        limits.limit_memory(self._loaded.check.memory_mib)
        if self._leaks is not None:
            self._leaks.follow(self._recent, self._count, self.report)
        for path in self._spec.inputs:
            self._execute(pathlib.Path(path).read_bytes())
        self._clear_counters()  # their coverage must still count as new in a small input
        self._go_on_beginning()
        result = self._run(data, subject)
        if self._counters is not None:
            self._note_coverage(self._counters.copy())
        return result

    def _go_on_beginning(self) -> None:
        if self._intake is not None and self._intake.begins():
            self._once(self._first)
            return
        self._between = True
        if self._intake is not None:
            self._intake.backlog.send()  # libFuzzer may end the process before the first portion

    def _first(self, data: bytes, subject: Any) -> object:
        """Run the check on an initial input, and record a verdict if the input is from the
        corpus."""
        intake = cast(Intake, self._intake)
        item = intake.next_first(data)
        self._go_on_beginning()
        if item is None:
            return self._run(data, subject)
        if intake.is_late(item):
            return None
        fails = True
        try:
            result = self._run(data, subject)
            fails = False
            return result
        finally:
            if self._counters is not None:
                intake.judge(item, self._counters.copy(), fails=fails)

    def _portion(self, data: bytes, subject: Any) -> object:
        """Run a portion of the waiting corpus inputs, and then the input that libFuzzer passed.

        The counters are cleared in between, so libFuzzer sees only the coverage of its own input.
        libFuzzer considers that input slow and mutates it less if it keeps it, but this affects
        only one input in hundreds.
        """
        if self._counters is not None and not self._counters.count_all():
            return self._run(data, subject)
        self._between = False
        before = self._count()
        try:
            self._take_portion(cast(Intake, self._intake))
        except MemoryError:
            pass  # the subject has used up the memory limit
        except BaseException:  # our own bug or a full disk; subject failures are caught earlier
            self._channel.send(InternalError(traceback.format_exc()))
            os._exit(INTERNAL_ERROR)
        self._between = True
        self._clear_counters()
        if self._count() == before:
            return self._run(data, subject)
        return self._execute(data)  # this records it again as the current input

    def _take_portion(self, intake: Intake) -> None:
        counters = self._counters
        for item in intake.backlog.portion():
            if item.needed or counters is None:
                intake.give(item)
                continue
            self._failed = None
            counters.forget()
            began_s = time.process_time()
            self._execute(item.data)
            took_s = time.process_time() - began_s
            failed = self._failed
            if intake.judge(item, failed or counters.copy(), fails=failed is not None):
                intake.give(item, took_s)
        intake.tidy()

    def _on_tick(self) -> None:
        if self._between:
            due = self._intake is not None and self._intake.backlog.is_due()
            self._once(self._portion if due else self._sampled)
        now = time.monotonic()
        if now - self._reported_s >= REPORT_S and not self._channel.busy:
            self._reported_s = now
            self.report()

    def _leave(self, _number: int, _frame: object) -> None:
        """Send the pending verdicts, so that no input has to be measured again, and exit
        immediately.
        """
        if self._intake is not None and not self._channel.busy:
            self._intake.backlog.send()
        os._exit(0)

    def report(self) -> None:
        """Send the statistics of this process to the supervisor."""
        notes = (remarks.describe(), self._intake.note if self._intake else "")
        progress = Progress(
            executions=self._count(),
            slowest_s=self._watch.slowest_s,
            counts=self._recorder.take_counts(),
            known_hangs=tuple(sorted(self._watch.known_hangs)),
            sampled=self._incidence.sampled,
            seen=self._incidence.seen,
            singletons=self._incidence.singletons,
            silent=deviations.silent(),
            note="; ".join(filter(None, notes)),
            is_blind=self._is_blind(),
            has_reached=self._loaded.has_reached(),
            untested=remarks.untested_counts(),
            rejections=remarks.rejection_counts(),
        )
        self._channel.send(progress)

    def _is_blind(self) -> bool:
        """Return whether coverage is expected but no failing or sampled execution had any.
        libFuzzer itself reports the coverage of the other executions.
        """
        is_known = self._incidence.sampled > 0 or self._count() >= self._runs > 0
        if self._has_coverage or self._incidence.seen or not is_known:
            return False
        return missing_coverage.expects_coverage(self._loaded.own)

    def fuzz(self) -> None:
        """Fuzz until SIGTERM arrives or `Spec.executions` executions are done.

        This never returns.
        """
        signal.signal(signal.SIGTERM, self._leave)
        self._once(self._begin)
        if not self._has_atheris:
            self._fuzz_in_python()
        import atheris

        os.dup2(self._spec.stats_fd, 2)
        custom = self._harness.setup_options() if self._harness else {}
        custom |= {} if self._spec.plain_mutations else {"custom_mutator": self._mutator()}
        atheris.Setup(self._arguments(), self._execute, **completed(custom))
        atheris.Fuzz()

    def _fuzz_in_python(self) -> None:
        """Fuzz with the farm's own loop instead of libFuzzer, and exit."""
        from fuzzfarm.harness.engines.atheris.python_loop import Loop, Settings

        intake = self._intake
        settings = Settings(
            runs=self._runs,
            max_size=self._max_len,
            patience=self._patience,
            words=dictionaries.read(libfuzzer_options.dictionary(self._spec)),
            own=self._loaded.own,
            mutator=self._mutator,
        )
        loop = Loop(self._spec, self._channel, settings, self._execute)
        self._counters = loop.counters
        if intake is not None:
            intake.receive = loop.imports.append
        loop.run(initial_inputs(self._spec, intake))
        self.report()
        self._leave(signal.SIGTERM, None)

    @property
    def _grammar(self) -> Mutate | None:
        """The target's custom mutator, or None if it has none or `plain_mutations` is set."""
        return None if self._spec.plain_mutations else self._loaded.mutate

    def _mutator(self, bytewise: Bytewise | None = None) -> Seeded:
        if bytewise is not None and self._spec.plain_mutations:
            return lambda data, max_size, _seed: bytewise(data, max_size)
        check, described = self._loaded.check, self._loaded.subject.described
        ways = 16 if isinstance(check, Fuzz) and check.rarely_blurred else 4
        usual = mixed(self._grammar, ways, bytewise)
        if described is not None and self._grammar is None:
            head = HarnessSettings.of(described.settings).head_bytes if self._harness else 0
            path = self._spec.dictionary
            entries = dictionaries.read(pathlib.Path(path)) if path else ()
            usual = WordMutator(self._loaded.own, self._spec.seed, head, entries).mixed_with(usual)
        usual = self._harness.mutator(usual) if self._harness else usual
        if self._harness and self._harness.has_mutator:  # probes would not have its form
            return self._side.around(usual)
        usual = self._side.around(server_feedback.replacing(self._server, usual))
        return steered(usual, self._loaded, self._execute, self._max_len, self._leave_at_limit)

    def _leave_at_limit(self) -> None:
        if self._count() >= self._runs > 1:
            self._leave(signal.SIGTERM, None)

    def _arguments(self) -> list[str]:
        return [
            "fuzzfarm",
            *libfuzzer_options.usual(self._spec, self._max_len, self._runs, self._patience),
            *(self._harness.flags() if self._harness else ()),
            f"-dict={libfuzzer_options.dictionary(self._spec)}",
            *(self._intake.options if self._intake else ()),
            *libfuzzer_options.inputs(self._spec),
        ]

    @property
    def _patience(self) -> int:
        # A server runs too few inputs per second to wait for longer ones.
        return PATIENCE if self._grammar is None and self._server is None else 0


DRIVE = lifecycle.Drive(AtherisWorker, probe=run_with_hooks)


def main(arguments: list[str]) -> int:
    """Run the job in the spec file named by the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
