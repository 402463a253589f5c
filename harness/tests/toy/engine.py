"""The toy engine: a kind of check, two programs and one record."""

import contextlib
import dataclasses
import hashlib
import pathlib
import re
import time

from fuzzfarm.harness.engines.external_program import ExternalProgram
from fuzzfarm.harness.engines.interface import Capabilities, Engine
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.workers.protocol.messages import SEARCH, Coverage, Ready
from fuzzfarm.targets.toolkit.kinds import Check


@dataclasses.dataclass(frozen=True, slots=True)
class Toy(Check):
    """A check that a program performs by itself."""

    engine = "fuzzfarm.harness.tests.toy.engine:ENGINE"

    command: tuple[str, ...]
    summary: str


class Fuzzer(ExternalProgram):
    def arguments(self, spec):
        numbers = map(str, (spec.seed, spec.executions))
        return [*self.setting.selected.check.command, "fuzz", spec.folder, spec.corpus, *numbers]

    def messages(self, line):
        if line == "toy: ready":
            yield Ready(time.monotonic())
        elif found := re.fullmatch(r"toy: (\d+) edges", line):
            yield Coverage(int(found[1]), int(found[1]), SEARCH)

    def failure(self, _spec, code):
        frames = [Frame("toy", name, 0) for name in re.findall(r"panic in (\w+)", self.output)]
        return Failure("death", cause_of(code), frames=tuple(frames), text=self.output)

    def last_input(self, spec):
        path = pathlib.Path(spec.folder, "current")
        return path.read_bytes() if path.exists() else None

    def executions(self, spec):
        with contextlib.suppress(OSError, ValueError):
            return int(pathlib.Path(spec.folder, "count").read_text())
        return 0


class Replay(Fuzzer):
    def arguments(self, spec):
        return [*self.setting.selected.check.command, "run", *spec.inputs]


def digest(selected):
    return hashlib.sha256(pathlib.Path(selected.check.command[-1]).read_bytes()).hexdigest()[:12]


ENGINE = Engine(
    name="toy",
    fuzz=Fuzzer,
    replay=Replay,
    digest=digest,
    capabilities=Capabilities(memory_limit="resident"),
)
