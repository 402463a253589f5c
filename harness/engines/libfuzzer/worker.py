"""The worker, which keeps a binary fuzzing and starts it again whenever it ends."""

from __future__ import annotations

import collections
import contextlib
import functools
import math
import os
import pathlib
import random
import signal
import sys
import time
from typing import Final

from fuzzfarm.harness.engines.grammar_turns import TURN_S, Batch, GrammarTurns, Totals
from fuzzfarm.harness.engines.libfuzzer import driver, harvested, measure, preload, stalls
from fuzzfarm.harness.engines.libfuzzer.binary import NO_TIMEOUT, Binary
from fuzzfarm.harness.engines.libfuzzer.inputs import PrivateCorpus
from fuzzfarm.harness.engines.libfuzzer.occurrences import BinaryFailures
from fuzzfarm.harness.engines.libfuzzer.preload import GIVE_UP, NO_PIPE, Event, PreloadMode, Shared
from fuzzfarm.harness.engines.libfuzzer.process import BinaryProcess
from fuzzfarm.harness.engines.libfuzzer.reports import last_words
from fuzzfarm.harness.engines.libfuzzer.runner import NO_PTRACE, BinaryRunner, DoesNotStart
from fuzzfarm.harness.engines.libfuzzer.session import BinarySession
from fuzzfarm.harness.engines.libfuzzer.verdicts import Verdicts
from fuzzfarm.harness.failures.exit_cause import EXTERNAL, cause_of
from fuzzfarm.harness.failures.native import symbolizer
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Measured, Progress
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.toolkit import dictionaries, remarks
from fuzzfarm.targets.toolkit.binaries.companions import SEARCH_FLAGS
from fuzzfarm.targets.toolkit.binaries.constants import short_constants, strings

MAX_WORDS: Final = 300
_LONGEST_BYTES: Final = 64
"""The length of the longest word that libFuzzer accepts."""
FOLLOW_S: Final = 0.1
"""The interval at which the fuzzing process is examined."""
EXCHANGE_S: Final = 1.0
QUICK_LOAD_S: Final = 0.1
"""The time that a restart may spend on the corpus while crashes are frequent."""
LOAD_FACTOR: Final = 10
"""The fuzzing time, as a multiple of the time for the whole corpus, that pays for running it."""
REFRESH_S: Final = 30.0
"""The time after which a process with abandoned executions is replaced, in case it is damaged."""
PLAIN_TURN_S: Final = 1.0
"""The shortest turn without the library, where each turn of libFuzzer needs a new process."""
SLOW_S: Final = 0.5
"""The duration from which an execution that the end of the run interrupts may be a hang."""
MAX_LOG_BYTES: Final = 1 << 20
MAX_EMPTY_STARTS: Final = 3
_NO_TRACE: Final = (
    "the binary crashed without saving the input ({}), as after a stack overflow: build it with "
    "AddressSanitizer"
)
_EMPTY_INPUT: Final = "the binary fails on the empty input, which libFuzzer runs first"
_INTERRUPTED: Final = 72
_NO_INPUTS: Final = "no interesting inputs were found"


class _Stopped(BaseException):
    """The supervisor has asked the worker to stop."""


class _Worker:
    def __init__(self, spec: Spec, channel: Channel, binary: Binary) -> None:
        self._spec, self._channel, self._binary = spec, channel, binary
        self._folder = pathlib.Path(spec.folder)
        self._is_stopping = self._is_ready = False
        signal.signal(signal.SIGTERM, lambda *_: setattr(self, "_is_stopping", True))
        self._chance = random.Random(spec.seed)
        self._inputs = PrivateCorpus(spec)
        self._runner = BinaryRunner(binary, self._folder / "replay", self._while_waiting)
        self._occurrences = BinaryFailures(self._folder, channel, is_thorough=spec.deterministic)
        self._verdicts = Verdicts(binary, self._runner, self._occurrences)
        self._shared = Shared(binary.check.max_size_bytes)
        self._dictionary = dictionary_of(spec, binary)
        self._session: BinarySession | None = None
        self._events = collections.deque[Event]()
        """The failures that the fuzzing process has reported, and that are not judged yet."""
        self._earlier_executions = self._logged_bytes = self._empty_starts = 0
        self._reported = 0
        self._seeds = self._inputs.seeds_after(0)
        channel.send(self._seeds)
        self._reported_s = self._exchanged_s = 0.0
        self._load_s = self._credit_s = 0.0
        """The time that the whole corpus takes, and the fuzzing time since it last ran."""
        self._turns = self._grammar_turns()
        self._new_inputs = 0
        """The inputs that were kept for new coverage, without those of the current process."""
        self._lost = ""
        """The cause of a crash that left no input, if there was one."""

    def _grammar_turns(self) -> GrammarTurns | None:
        binary = self._binary
        if not binary.format or self._spec.plain_mutations:
            return None
        folders = (self._inputs.kept, self._inputs.found)
        return GrammarTurns(self._spec, binary.format, binary.flags, folders)

    def run(self) -> int:
        """Fuzz until the executions are used up or the supervisor stops the worker."""
        try:
            with contextlib.suppress(_Stopped):
                self._review_corpus()
                self._earlier_executions += harvested.take(
                    self._spec, self._binary, self._inputs, self._while_waiting
                )
                while not self._is_stopping and self._has_work:
                    self._fuzz_once()
        finally:
            self._report(is_last=True)
            self._inputs.remove()
            self._runner.close()
        if self._lost:
            raise FarmError(_NO_TRACE.format(self._lost))
        return 0

    @property
    def _executions(self) -> int:
        return self._earlier_executions + (self._session.executions if self._session else 0)

    @property
    def _has_work(self) -> bool:
        return bool(self._seeds.left) or not 0 <= self._spec.executions <= self._executions

    def _count_seeds(self, executions: float) -> None:
        if self._seeds.left:
            self._seeds = self._inputs.seeds_after(executions)
            self._channel.send(self._seeds)

    def _review_corpus(self) -> None:
        """Report the stored inputs that have become redundant, which libFuzzer never does."""
        if not (self._spec.measure and self._spec.load_s):
            return
        # The search reports a binary that does not start, and another run may remove a file.
        with contextlib.suppress(DoesNotStart, FileNotFoundError):
            for verdicts in measure.review(self._spec, self._binary, self._while_waiting):
                self._channel.send(Measured(verdicts, ()))

    def _fuzz_once(self) -> None:
        """Run one process to its end, with the whole corpus if there is time for that."""
        is_slow = self._load_s > 2 * QUICK_LOAD_S and not self._spec.deterministic
        is_whole = not is_slow or self._credit_s >= LOAD_FACTOR * self._load_s
        self._inputs.keep([*self._inputs.found.iterdir()])
        if is_whole:
            self._measure_finds()
            self._credit_s = 0.0
        own_executions = self._feed_between_processes()
        before = self._executions
        session = self._session = self._start(own_executions, is_whole=is_whole)
        try:
            with contextlib.closing(session.process):
                try:
                    code = self._follow(session, is_whole=is_whole)
                finally:
                    if self._is_stopping:
                        self._count_seeds(session.executions)
                        self._hand_over(session)
        finally:
            self._session, self._earlier_executions = None, self._executions
            self._new_inputs += session.new_inputs
            self._inputs.exchange()
        if is_whole and session.load_s is not None:
            self._load_s = session.load_s
        self._credit_s += max(session.clock.read() - (session.load_s or 0.0), QUICK_LOAD_S / 4)
        if not self._is_stopping:
            self._explain_end(session, code)
            if session.shared and self._verdicts.fault and self._spec.executions >= 0:
                # The unmodified binary gets as many executions to show the same failure.
                self._earlier_executions = before

    def _next_turn(self, session: BinarySession | None, length_s: float = TURN_S) -> Batch:
        if self._turns is None:
            return Batch(own_executions=sys.maxsize)
        edges, inputs = (session.edges, session.new_inputs) if session else (0, 0)
        cpu_s = sum(os.times()[:4]) + (procfs.cpu_s([session.process.pid]) if session else 0.0)
        totals = Totals(self._executions, edges, self._new_inputs + inputs, cpu_s)
        return self._turns.next(totals, length_s)

    def _feed_between_processes(self) -> int:
        """Run the grammar's turns if the library cannot. Return libFuzzer's share, or 0 for all."""
        library = self._runner.preload if self._verdicts.can_continue else None
        if self._turns is None or (library is not None and library.takes_turns):
            return 0
        if self._seeds.left or not self._is_ready:
            return 1
        length_s = PLAIN_TURN_S
        if self._spec.executions < 0:
            length_s = max(length_s, LOAD_FACTOR * self._load_s)
        while (batch := self._next_turn(None, length_s)).inputs and self._has_work:
            inputs = batch.inputs
            if self._spec.executions >= 0:
                inputs = inputs[: self._spec.executions - self._executions]
            for data in inputs:
                self._inputs.add_unmeasured(data)
            self._new_inputs += self._measure_finds()
            self._earlier_executions += len(inputs)
        return batch.own_executions or 1

    def _start(self, own_executions: int, *, is_whole: bool) -> BinarySession:
        spec, binary, inputs = self._spec, self._binary, self._inputs
        flags = {name: binary.flags[name] for name in SEARCH_FLAGS if name in binary.flags}
        if self._turns is not None:
            # The grammar's inputs must not be cut short, nor count for a parent that they lack.
            flags = {"len_control": 0, "entropic": 0} | flags
        flags |= {"seed": self._chance.randrange(1, 1 << 31), "print_final_stats": 1}
        flags |= {"print_funcs": 0, "reload": int(is_whole and not spec.deterministic)}
        flags |= {"report_slow_units": 1 << 30}
        if spec.executions >= 0:
            flags["runs"] = max(spec.executions - self._executions, 1)
        folders = [inputs.found, inputs.kept]
        if not is_whole:
            folders = [inputs.unmeasured / "new", inputs.sample(self._share(), self._chance)]
            folders[0].mkdir(exist_ok=True)
            flags["max_total_time"] = math.ceil(LOAD_FACTOR * self._load_s)
        if own_executions:
            runs = 1 + sum(1 for it in folders for _ in it.iterdir()) + own_executions
            flags["runs"] = min(runs, flags.get("runs", runs))
        preload = self._runner.preload if self._verdicts.can_continue else None
        if preload is None:
            flags["timeout"] = 1 if self._verdicts.has_hung else math.ceil(binary.check.timeout_s)
            if self._verdicts.has_lost_hang:
                flags["timeout"] = NO_TIMEOUT
            flags["detect_leaks"] = int(binary.finds_leaks)
            variables = binary.environment(leaks=True, asan="leak_check_at_exit=0")
        else:
            flags |= {"timeout": NO_TIMEOUT, "detect_leaks": 0}
            variables = binary.environment(leaks=False)
        arguments = [f"-{name}={value}" for name, value in flags.items()]
        arguments += [f"-dict={self._dictionary}"] if self._dictionary else []
        command = binary.command(spec.folder, *arguments, *map(str, folders))
        self._shared.reset()
        process = BinaryProcess(command, variables, preload, PreloadMode.FUZZ, self._shared.fd)
        return BinarySession(process, self._shared if preload else None)

    def _share(self) -> float:
        return QUICK_LOAD_S / 2 / self._load_s

    def _measure_finds(self) -> int:
        """Keep the unmeasured inputs that add to the whole corpus, and return their number."""
        inputs = self._inputs
        finds = measure.by_size(inputs.unmeasured.iterdir())
        if not finds:
            return 0
        files = [*inputs.kept.iterdir(), *finds]
        counts = measure.new_features(self._binary, files, self._folder, self._while_waiting)
        for path, count in zip(finds, counts[-len(finds) :], strict=True):
            if count:
                inputs.publish(path)
                inputs.keep([path])
            elif count is None:  # the next process reports the failure
                inputs.add(path.read_bytes(), inputs.kept)
            path.unlink(missing_ok=True)
        return sum(map(bool, counts[-len(finds) :]))

    def _follow(self, session: BinarySession, *, is_whole: bool) -> int | None:
        """Relay a process's progress. Return its exit code, or None if it has to be replaced."""
        timeout_s = self._binary.check.timeout_s
        while True:
            code = session.process.wait(FOLLOW_S)
            self._read(session)
            if code is not None:
                break
            if session.process.awaits_request:
                self._shared.plan_turn(*self._next_turn(session))
                session.process.resume()
            if stalls.is_stuck(session, timeout_s, self._verdicts):
                self._end_stall(session)
                break
            if session.clock.resident_mib > 2 * self._binary.check.memory_mib:
                session.process.send(signal.SIGKILL)  # libFuzzer checks only once a second
            if session.must_end or self._is_due_for_refresh(session):
                break
            if self._is_stopping:
                session.process.send(signal.SIGTERM)
            self._report_if_due()
        if not is_whole:
            for path in [*(self._inputs.unmeasured / "new").iterdir()]:
                path.replace(self._inputs.unmeasured / path.name)
        return code

    def _end_stall(self, session: BinarySession) -> None:
        data = session.last_input(self._folder)
        event = stalls.end(session)
        saved = session.last_input(self._folder)
        if session.shared is None and data is None:
            data = saved
        if event is not None and event.data != data:  # the execution has just ended
            event = None
        if self._verdicts.judge_stall(session, data, event):
            self._exclude(session, data or b"")

    def _exclude(self, session: BinarySession, data: bytes) -> None:
        """Keep the input that has ended a process out of the next one, if that is possible."""
        self._inputs.exclude(data)
        if not data and session.executions <= 1:
            raise FarmError(_EMPTY_INPUT)

    def _is_due_for_refresh(self, session: BinarySession) -> bool:
        limit_s = max(REFRESH_S, 5 * LOAD_FACTOR * (session.load_s or math.inf))
        return (
            bool(session.abandoned)
            and not self._spec.deterministic
            and session.clock.cpu_s > limit_s
        )

    def _read(self, session: BinarySession) -> None:
        output, coverage, events = session.read()
        if self._logged_bytes < MAX_LOG_BYTES:
            self._logged_bytes += os.write(1, output)
        if session.has_executed and not session.has_coverage:
            raise FarmError(
                f"{self._binary.path} records no coverage: compile its sources with "
                "-fsanitize=fuzzer or -fsanitize=fuzzer-no-link"
            )
        if session.executions and session.has_coverage and not self._is_ready:
            self._is_ready = True
            self._channel.send_ready()
            self._report()
        if session.load_s is not None:  # only the processes after such a one get a sample
            self._count_seeds(math.inf)
        for message in coverage:
            executions = self._earlier_executions + (message.executions or 0)
            self._channel.send(message._replace(executions=executions))
        self._events += events
        while self._events and not self._is_stopping:
            event = self._events.popleft()
            is_real = self._verdicts.judge_event(session, event, self._executions)
            if is_real and (session.load_s is None or session.abandoned < 1000):
                self._inputs.exclude(event.data)

    def _hand_over(self, session: BinarySession) -> None:
        """Leave the failures that came too late, and a slow execution, to the supervisor."""
        self._verdicts.hand_over(session, [*self._events, *session.read()[2]])
        data, code = session.last_input(self._folder), session.process.wait(0)
        has_failed = code not in (None, _INTERRUPTED) and cause_of(code or 0) not in EXTERNAL
        is_slow = session.shared is not None and session.stalled_s()[0] > SLOW_S
        if data is not None and (has_failed or is_slow):
            self._occurrences.announce(data, None)

    def _explain_end(self, session: BinarySession, code: int | None) -> None:
        """Handle the end of a process. Raise FarmError if another start would end the same way."""
        data, output = session.last_input(self._folder), session.process.text
        if code is None or (code == 0 and data is None and session.executions):
            return
        if session.shared is not None and not session.executions:
            self._runner.preload = None  # the next start shows whether the library was the cause
        elif session.shared is not None and code == NO_PIPE:
            self._verdicts.blame_library("the target closes files that it did not open")
            self._verdicts.judge_suspect(data)
        elif not session.has_started:
            raise DoesNotStart(self._binary, code, output)
        elif NO_PTRACE in output and self._binary.finds_leaks:
            self._binary.finds_leaks = False
        elif data is not None and (code != GIVE_UP or session.shared is None):
            if self._verdicts.judge_exit(session, code, data) or self._is_unblamed(session):
                self._exclude(session, data)
        elif _NO_INPUTS in output:
            self._start_from_nothing()
        elif code != GIVE_UP and cause_of(code) not in EXTERNAL:
            self._explain_loss(session, code)

    def _is_unblamed(self, session: BinarySession) -> bool:
        """Return whether the next process would run in the same way as this one."""
        return session.shared is None or self._verdicts.can_continue

    def _explain_loss(self, session: BinarySession, code: int) -> None:
        """Handle a process that has failed without leaving an input."""
        output = session.process.text
        if session.load_s is not None and (session.abandoned or "out-of-memory" in output):
            return
        if session.shared is not None:  # the next start shows whether the library was the cause
            self._verdicts.blame_library(cause_of(code))
        elif session.load_s is not None:
            self._lost = cause_of(code)
        elif code < 0:
            raise FarmError(_NO_TRACE.format(cause_of(code)))
        else:
            raise FarmError(f"libFuzzer ended with {cause_of(code)}: {last_words(output)}")

    def _start_from_nothing(self) -> None:
        """Add random inputs, because libFuzzer needs one that passes."""
        self._empty_starts += 1
        if self._empty_starts > MAX_EMPTY_STARTS:
            raise FarmError("the binary fails on every input: fix that crash, or add a valid seed")
        for size in range(1, 33):
            self._inputs.add(self._chance.randbytes(size), self._inputs.kept)

    def _while_waiting(self) -> None:
        if self._is_stopping:
            raise _Stopped
        for listener in waits.listeners:  # the child that measures inputs has its own deadline
            listener()
        self._report_if_due()

    def _report_if_due(self) -> None:
        now_s = time.monotonic()
        if now_s - self._reported_s >= driver.REPORT_S:
            self._report()
        if now_s - self._exchanged_s >= EXCHANGE_S:
            self._exchanged_s = now_s
            self._inputs.exchange()
            if self._spec.store and (verdicts := self._inputs.take_verdicts()):
                self._channel.send(Measured(verdicts, ()))

    def _report(self, *, is_last: bool = False) -> None:
        self._reported_s = time.monotonic()
        self._reported = max(self._reported, self._executions)
        if not is_last and self._reported >= self._spec.executions > 1:
            # The supervisor would stop the worker while it is judging the last failures.
            self._reported = self._spec.executions - 1
        verdicts = self._verdicts
        note = note_on_strength(
            self._binary, can_continue=verdicts.can_continue, fault=verdicts.fault
        )
        counts = self._occurrences.take_counts()
        slowest_s = self._shared.slowest_s
        progress = Progress(self._reported, slowest_s, counts, (), 0, 0, 0, note=note)
        if self._turns is not None:
            note = "; ".join(filter(None, (note, remarks.describe())))
            progress = progress._replace(note=note, strategies=self._turns.accounts)
        self._channel.send(progress)


def main(arguments: list[str]) -> int:
    """Fuzz the job whose specification file is the only argument."""
    return driver.main(arguments, lambda *parts: _Worker(*parts).run())


def note_on_strength(binary: Binary, *, can_continue: bool, fault: str) -> str:
    """Return a remark for the job's summary, or "" if there is nothing to improve.

    `fault` is a failure that has occurred only with the preloaded library.
    """
    return _note(binary, can_continue, fault, binary.finds_leaks)


@functools.cache
def _note(binary: Binary, can_continue: bool, fault: str, finds_leaks: bool) -> str:
    if not binary.elf.symbols:
        return (
            "the binary is stripped, so every crash restarts it and crash IDs change with each "
            "build: build it with -g and do not strip it"
        )
    notes = []
    if not can_continue:
        reason = preload.obstacle(binary.elf) or binary.settings.no_preload
        if fault:
            reason = f"it failed only with the library that avoids this ({fault})"
        notes.append(
            f"every crash restarts the binary, because {reason or 'continuing proved unreliable'}"
        )
    if binary.wants_leaks and not finds_leaks:
        notes.append("leaks are not detected, because LeakSanitizer may not use ptrace here")
    if not symbolizer.find_program():
        notes.append("stacks lack source lines and inlined calls: install llvm-symbolizer")
    return "; ".join(notes)


def dictionary_of(spec: Spec, binary: Binary) -> pathlib.Path | None:
    """Write the dictionary to the worker's folder and return its path, or None if it is empty."""
    words = dictionaries.read(pathlib.Path(spec.dictionary)) if spec.dictionary else []
    if not spec.plain_mutations:
        words += sorted(set(strings(binary.elf)), key=lambda word: (len(word), word))[:MAX_WORDS]
        words += sorted(set(short_constants(binary.elf)))[:MAX_WORDS]
    text = dictionaries.written(word for word in words if len(word) <= _LONGEST_BYTES)
    path = pathlib.Path(spec.folder, "dictionary.txt")
    path.write_text(text, encoding="ascii")
    return path if text else None
