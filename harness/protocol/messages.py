"""What a child tells the farm: one JSON object a line, on a pipe of its own.

Each message is one of these classes; only `to_line` and `from_line` know how it is written.
They are named tuples: every process of the farm makes them, and a dataclass takes seven times as
long to make.
"""

import json
import typing
from typing import Any, Final, NamedTuple


class Begun(NamedTuple):
    """Process `pid` begins: a worker, or the fork that runs one input of a replay."""

    pid: int


class Ready(NamedTuple):
    """The subject is imported; a worker says it with its first execution, at this moment of the
    monotonic clock in seconds."""

    at_s: float


class Apart(NamedTuple):
    """The job cannot work in this process, nor in a fork of it: it needs one of its own."""


class Refused(NamedTuple):
    """The job cannot run: a line for the user, and the exit code that it stands for."""

    message: str
    exit_code: int


class Broke(NamedTuple):
    """Our own code failed: `text` is its traceback."""

    text: str


class Died(NamedTuple):
    """Fork `pid` ended with this code, negative for a signal; another one can go on."""

    code: int
    pid: int


class Ended(NamedTuple):
    """The process that had `Begun` is over, with this exit code."""

    code: int


class Over(NamedTuple):
    """The end of a suite's work: every test had its turns."""


class Progress(NamedTuple):
    """Where a worker stands since it began; `counts` are sightings by fingerprint since the last
    time, `known_hangs` places that need no full time-out again. `sampled`, `seen` and `singletons`
    are what was sampled: executions, features seen, and those seen once. `silent` names declared
    exceptions of the target that have excused nothing; `note` is for a person."""

    executions: int
    slowest_s: float
    counts: dict[str, int]
    known_hangs: tuple[str, ...]
    sampled: int
    seen: int
    singletons: int
    silent: tuple[str, ...] = ()
    note: str = ""
    is_blind: bool = False
    """Whether it has seen no coverage so far, although it expects some."""
    untested: dict[str, int] | None = None
    """Executions of this process that gave no verdict, by reason."""
    scenario: str = ""
    """The scenario of a suite that is running."""


INITIAL: Final = "initial"
IMPORTED: Final = "imported"
SEARCH: Final = "search"


class Coverage(NamedTuple):
    """The coverage that a worker has reached, and the origin of the latest increase.

    It is `INITIAL` once the first inputs have run, `IMPORTED` for inputs of the corpus or of other
    workers, and `SEARCH` for the worker's own finds. Only those earn a job more time.
    """

    edges: int
    features: int
    origin: str


class Sighting(NamedTuple):
    """An execution failed in a way that is new to this worker, or with a smaller input, which is in
    the file `input`; `failure` is a record as of `failure.to_record`."""

    fingerprint: str
    failure: dict[str, Any]
    input: str


class Blocked(NamedTuple):
    """The number of further executions that ended at an attempt that the sandbox blocked."""

    executions: int


class Growing(NamedTuple):
    """A resource grows by `rate` with each execution; the latest inputs are in the file `inputs`.

    `replaced` means that little of it is left, and that the worker ends to be replaced.
    """

    resource: str
    rate: float
    inputs: str
    replaced: bool


class LeftOut(NamedTuple):
    """Tests that are not run, or code that is not instrumented; see `omissions.report`."""

    what: str
    names: tuple[str, ...]
    reason: str


class Loading(NamedTuple):
    """An execution is importing or compiling code, and may be silent for longer; or is done."""

    is_active: bool


class Suspicious(NamedTuple):
    """The job is about to be refused, and instrumentation may be the cause."""


class Measured(NamedTuple):
    """What the subject makes of stored inputs, by sha256 (see `ledger`), and files of the store
    whose content is not what their names say."""

    verdicts: dict[str, str]
    damaged: tuple[str, ...]


class Test(NamedTuple):
    """What became of one test of a suite in this process so far, as `SuiteTestFinished` says it."""

    name: str
    executions: int
    active_s: float
    features: int
    failures: tuple[str, ...]
    note: str
    idle: bool


class Outcome(NamedTuple):
    """How a replayed input ended: both are None if it passed."""

    failure: dict[str, Any] | None
    fingerprint: str | None


class Tried(NamedTuple):
    """A batch of candidates is done: `found` is the index of the first that shows the crash, and
    `tried` how many were executed."""

    batch: int
    found: int | None
    tried: int


class Other(NamedTuple):
    """A candidate of a batch shows another crash."""

    batch: int
    candidate: int
    fingerprint: str


Message = (
    Begun
    | Ready
    | Apart
    | Refused
    | Broke
    | Died
    | Ended
    | Over
    | Progress
    | Coverage
    | Sighting
    | Blocked
    | Growing
    | LeftOut
    | Loading
    | Suspicious
    | Measured
    | Test
    | Outcome
    | Tried
    | Other
)
_KINDS: Final[dict[str, Any]] = {kind.__name__: kind for kind in typing.get_args(Message)}


def to_line(message: Message) -> bytes:
    """The message as a line."""
    fields = message._asdict()
    return (json.dumps({"kind": type(message).__name__, **fields}) + "\n").encode()


def from_line(line: bytes) -> Message | None:
    """The message of a line; None for anything else: code under test can write to any descriptor,
    and its noise must not end a run."""
    try:
        fields = json.loads(line)
        message: Message = _KINDS[fields.pop("kind")](**_frozen(fields))
    except (ValueError, RecursionError, KeyError, TypeError, AttributeError):
        return None
    return message


def _frozen(fields: dict[str, Any]) -> dict[str, Any]:
    return {name: tuple(it) if isinstance(it, list) else it for name, it in fields.items()}
