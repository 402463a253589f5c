"""The state directory ("home"): its layout, and atomic writes to its files."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import shlex
import sys
import tempfile

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.project_folders import nearest
from fuzzfarm.targets.support.secrets import masking

DEFAULT = ".fuzz"
"""The default state directory, relative to the working directory."""


@dataclasses.dataclass(frozen=True, slots=True)
class Home:
    """The paths in one state directory.

    Creating this object touches no file. `root` is absolute if the object came from `open_home` or
    `find_home`.
    """

    root: pathlib.Path

    def corpus(self, target: str, check: str) -> pathlib.Path:
        """Return the corpus folder of a check. Each input in it is named by its SHA-256."""
        return self.root / "corpus" / target / check

    @property
    def crashes(self) -> pathlib.Path:
        """The folder that contains one subfolder for each crash."""
        return self.root / "crashes"

    def crash(self, crash: str) -> pathlib.Path:
        """Return the folder of the crash with this full ID."""
        return self.crashes / crash

    @property
    def runs(self) -> pathlib.Path:
        """The folder that contains one subfolder for each run."""
        return self.root / "runs"

    def run(self, run: str) -> pathlib.Path:
        """Return the folder of the run with this name."""
        return self.runs / run

    @property
    def coverage(self) -> pathlib.Path:
        """The folder of the HTML reports and the results of `fuzz coverage`."""
        return self.root / "coverage"

    @property
    def envs(self) -> pathlib.Path:
        """The folder that contains the virtual environments of pinned subject versions."""
        return self.root / "envs"

    @property
    def instrumented(self) -> pathlib.Path:
        """The folder of the packages that `fuzz instrument` has built."""
        return self.root / "instrumented"

    def expose_instrumented(self) -> None:
        """Let this process find the instrumented packages that its environment does not have.

        Their folders come last in `sys.path`, because only workers can import them.
        """
        for record in sorted(self.instrumented.glob("*.json")):
            with contextlib.suppress(OSError, ValueError, LookupError, TypeError):  # see `records`
                folder = str(record.with_name(json.loads(record.read_bytes())["build"]).absolute())
                sys.path += [] if folder in sys.path else [folder]

    @property
    def seeds(self) -> pathlib.Path:
        """The folder of the seeds that were collected for harnesses and functions."""
        return self.root / "seeds"

    @property
    def recordings(self) -> pathlib.Path:
        """The folder with the recorded calls of the project's tests."""
        return self.root / "recordings"

    @property
    def set_aside(self) -> pathlib.Path:
        """The folder that keeps damaged inputs and damaged crash folders for manual inspection."""
        return self.root / "set-aside"


def default_root() -> pathlib.Path:
    """Return `$FUZZ_HOME`, or else the nearest `.fuzz` of the project, or else a new one here."""
    return pathlib.Path(os.environ.get("FUZZ_HOME") or nearest(DEFAULT))


def is_state_directory(folder: pathlib.Path) -> bool:
    """Return whether a folder holds only our state, even if a copy has lost its hidden files."""
    if folder.name == DEFAULT or folder == default_root().resolve():
        return not pathlib.Path.cwd().is_relative_to(folder)
    home = Home(folder)
    has_records = any(home.crashes.glob("crash-*/crash.json")) or any(
        home.runs.glob("*/events.jsonl")
    )
    return has_records and not pathlib.Path.cwd().is_relative_to(folder)


def home_option(root: pathlib.Path | None) -> str:
    """Return ` --home ROOT` for appending to a printed command, or "" if `root` is None."""
    return f" --home {shlex.quote(str(root))}" if root else ""


def open_home(root: pathlib.Path) -> Home:
    """Return the state directory at `root`, and create it if necessary.

    Raise FarmError if a test write to it fails.
    """
    home = Home(pathlib.Path(os.path.abspath(root.expanduser())))  # noqa: PTH100 - keeps symlinks
    try:
        for folder in (home.root, home.crashes, home.runs, home.set_aside):
            folder.mkdir(parents=True, exist_ok=True)
            # Permission bits are unreliable for root, read-only mounts and quotas.
            _prove_writable(folder)
        ignore = home.root / ".gitignore"
        if not ignore.exists():
            write_atomic(ignore, b"*\n")
    # A NUL raises ValueError, and an unknown ~user raises RuntimeError.
    except (OSError, ValueError, RuntimeError) as error:
        raise unwritable(root, error) from error
    masking.current().learn_state(home.root, home.recordings, is_writable=True)
    return home


def unwritable(root: pathlib.Path, error: Exception) -> FarmError:
    """Return the error that explains why the state directory at `root` is not writable."""
    return FarmError(
        f"the state directory {root} cannot be written: {_reason(error)}; choose another with "
        "--home DIR or FUZZ_HOME"
    )


def find_home(root: pathlib.Path) -> Home:
    """Return the existing state directory at `root`, without creating anything.

    Raise FarmError if it does not exist or cannot be read.
    """
    try:
        home = Home(pathlib.Path(os.path.abspath(root.expanduser())))  # noqa: PTH100 - as above
        os.listdir(home.root)  # noqa: PTH208 - its error explains the cause
    except (OSError, ValueError, RuntimeError) as error:
        if isinstance(error, FileNotFoundError) and root.name == DEFAULT:
            raise FarmError(
                f"nothing has been fuzzed yet, so there is no state directory {root}: start with "
                "`fuzz run`, or choose another with --home DIR or FUZZ_HOME"
            ) from error
        raise FarmError(
            f"the state directory {root} cannot be read: {_reason(error)}; create it with `fuzz "
            "run`, or choose another with --home DIR or FUZZ_HOME"
        ) from error
    masking.current().learn_state(home.root, home.recordings, is_writable=False)
    return home


def write_atomic(path: pathlib.Path, data: bytes, durable: bool = True) -> None:
    """Write a file atomically, so that it always has either its old or its complete new content.

    The parent folder must exist. If `durable` is false, a power failure may leave the file empty;
    use that for data that is validated when it is read and is cheap to lose.
    """
    descriptor, name = tempfile.mkstemp(
        prefix=f".{path.name[:40]}.", suffix=".tmp", dir=path.parent
    )
    temporary = pathlib.Path(name)
    try:
        with os.fdopen(descriptor, "wb") as file:
            # Replace the mode 0600 of mkstemp, because other users may read the state.
            os.fchmod(descriptor, 0o666 & ~host.umask())
            file.write(data)
            file.flush()
            if durable:
                os.fsync(descriptor)
        temporary.replace(path)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise


def _prove_writable(folder: pathlib.Path) -> None:
    descriptor, name = tempfile.mkstemp(prefix=".writable.", dir=folder)
    try:
        os.write(descriptor, b"?")
    finally:
        os.close(descriptor)
        pathlib.Path(name).unlink()


def _reason(error: Exception) -> str:
    return error.strerror or str(error) if isinstance(error, OSError) else str(error)
