"""Runs a harness up to `atheris.Fuzz()`, and captures what it passed to `atheris.Setup`."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import errno
import pathlib
import sys
import time
import traceback
import types
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.discovery.harness_arguments import HOW_TO_PASS
from fuzzfarm.targets.frontends.pyharness import (
    provided_values,
    provider_calls,
    source,
    stand_in,
    suspending,
)
from fuzzfarm.targets.frontends.pyharness.settings import HarnessSettings
from fuzzfarm.targets.support.errors import FarmError, MissingError, one_line
from fuzzfarm.targets.support.secrets.masking import mask
from fuzzfarm.targets.toolkit import dictionaries, formats, large_growth
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.callbacks import Callback
from fuzzfarm.targets.toolkit.generation.fields import Field
from fuzzfarm.targets.toolkit.references import require_metadata

SHOWN: Final = 400
"""The number of characters at the end of a harness's output that an error repeats."""
_WRITES: Final = 50
_ADVICE: Final = f"if it needs arguments, {HOW_TO_PASS}"
Printed = collections.deque[str]
PORT_ATTEMPTS: Final = 300
PORT_PAUSE_S: Final = 0.003


@contextlib.contextmanager
def recording_errors() -> Iterator[Printed]:
    """Yield the latest texts that are written to stdout and stderr, which still receive them."""
    printed = Printed(maxlen=_WRITES)

    def noting(write: Callable[[str], int]) -> Callable[[str], int]:
        def noted(text: str) -> int:
            count = write(text)
            printed.append(text)
            return count

        return noted

    # The streams themselves stay, because a harness may keep them, for example in a log handler.
    streams = [it for it in {sys.stdout, sys.stderr} if hasattr(it, "__dict__")]
    for stream in streams:
        vars(stream)["write"] = noting(stream.write)
    try:
        yield printed
    finally:
        for stream in streams:
            vars(stream).pop("write", None)


def failed_start(path: pathlib.Path, error: BaseException, printed: Printed) -> FarmError:
    """Return the error for a harness that raised an exception or exited."""
    frames = [it for it in traceback.extract_tb(error.__traceback__) if it.filename == str(path)]
    where = f"{path.name}:{frames[-1].lineno}" if frames else path.name
    if isinstance(error, SystemExit):
        code = error.code or 0
        if not isinstance(code, int):  # Python would print it
            printed.append(f"\n{code}")
            code = 1
        return FarmError(
            f"{where} exits with code {code} before it starts fuzzing{_quoted(printed)}: {_ADVICE}"
        )
    advice = f"; {_ADVICE}" if any("argv" in (it.line or "") for it in frames[-1:]) else ""
    cause = f"{type(error).__name__}: {one_line(error)}"
    return FarmError(f"{where} raises {cause} before it starts fuzzing: fix the harness{advice}")


def ended_early(path: pathlib.Path, printed: Printed) -> FarmError:
    """Return the error for a harness that ran to its end."""
    quoted = _quoted(printed)
    return FarmError(
        f"{path.name} ended without calling atheris.Setup and then atheris.Fuzz{quoted}: call both "
        "when the file is run" + (f"; {_ADVICE}" if quoted else "")
    )


def _quoted(printed: Printed) -> str:
    text = " ".join(mask("".join(printed)).split())
    shown = text if len(text) <= SHOWN else f"…{text[-SHOWN:]}"
    return f', after printing "{shown}"' if text else ""


class SetupFlags(NamedTuple):
    """The values for the fields of `Callback` with these names."""

    flags: Mapping[str, int]
    words: tuple[bytes, ...] | None
    unused: tuple[str, ...]


def read_setup_flags(arguments: Sequence[object], settings: HarnessSettings) -> SetupFlags:
    """Return the flags in effect. Raise FarmError if a value or the dictionary is invalid.

    The command line takes precedence over `arguments`, and they over the options file.
    """
    flags, words, unused = dict(settings.flags), None, []
    path, given = pathlib.Path(settings.path), settings.given
    for argument in map(str, arguments[1:]):
        name, has_value, value = argument[1:].partition("=")
        if argument in settings.arguments or argument.startswith("--"):
            continue
        if not argument.startswith("-"):
            seeds = {pathlib.Path(it).resolve() for it in settings.seeds}
            is_corpus = pathlib.Path(argument).is_dir()
            unused += [argument] * (is_corpus and pathlib.Path(argument).resolve() not in seeds)
        elif not has_value or name in given or name in companions.NEEDLESS_FLAGS:
            continue
        elif name == "dict":
            files = filter(pathlib.Path.is_file, (pathlib.Path(value), path.parent / value))
            if file := next(files, None):
                words = (*dictionaries.read(file), *formats.words_of(settings.format))
            else:
                unused.append(f"{argument}, which does not exist")
        elif name not in companions.FLAGS:
            unused.append(argument)
        elif name == "malloc_limit_mb":  # the sanitizer has read it before the harness runs
            unused += [argument] * (str(flags.get(name)) != value)
        else:
            flags[name] = companions.number(name, value, "atheris.Setup")
    return SetupFlags(flags, words, tuple(unused))


def load(record: Mapping[str, Any]) -> Callback:
    """Run the harness as `__main__`, and return its callback.

    Raise FarmError if it fails or ends before it starts fuzzing.
    """
    settings = HarnessSettings.of(record)
    path = pathlib.Path(settings.path)
    atheris = stand_in.atheris_or_stand_in()
    tree = source.parse(path)
    module = types.ModuleType("__main__")
    module.__file__ = str(path)
    recorder = _Recorder(settings)
    # The harness's classes must stay importable from `__main__`, for example for pickle.
    recorder.kept.append(sys.modules["__main__"])
    sys.modules["__main__"], sys.argv = module, [str(path), *settings.arguments]
    try:
        with recording_errors() as printed, recorder.replacing(atheris):
            suspending.execute(tree, str(path), vars(module))
    except suspending.Suspended as stop:
        recorder.kept.append(stop)  # its frames hold the local variables of `main`
    except ModuleNotFoundError as error:
        require_metadata(error, path.name)
        raise MissingError(
            f"{path.name} imports {error.name}, which is not installed: install the package that "
            "provides it, or choose another environment with --python"
        ) from error
    except (Exception, SystemExit) as error:  # the user needs one line, not a traceback
        if not recorder.is_fuzzing:
            raise failed_start(path, error, printed) from error
    if recorder.callback is None or not recorder.is_fuzzing:
        raise ended_early(path, printed)
    _rename(module, settings.module)
    provided_values.show_in_replays(atheris)
    _recorders.append(recorder)
    watcher = provider_calls.Watcher(atheris.FuzzedDataProvider)
    return dataclasses.replace(
        recorder.callback,
        tested=tuple(settings.tested),
        scaffolding=tuple(settings.scaffolding),
        observing=watcher.observing,
        split=watcher.split,
    )


def _rename(module: types.ModuleType, name: str) -> None:
    """Give the harness's module a name, since crash IDs and dictionaries ignore `__main__`."""
    module.__name__ = name
    sys.modules[name] = module
    for value in [*vars(module).values()]:
        if type(value) in (types.FunctionType, type) and value.__module__ == "__main__":
            value.__module__ = name


def check(data: bytes, harness: Callback) -> object:
    """Call the harness's callback, and return its result."""
    if data[:6] == large_growth.LARGE and (way := large_growth.requested(data)) is not None:
        # Time that the harness itself spends, as in comparing results, is no bug of the subject.
        own = (f", in {getattr(harness.function, '__module__', '')}.", ", in fuzzfarm.")
        large_growth.require_linear(
            "not linear", harness.function, way, lambda at: bool(at) and not at.startswith(own)
        )
        return None
    attempts = PORT_ATTEMPTS
    while True:
        try:
            return harness.function(data)
        except OSError as error:
            # A replay and a worker of a harness with a fixed port have to take turns.
            attempts -= 1
            if error.errno != errno.EADDRINUSE or not attempts:
                raise
        time.sleep(PORT_PAUSE_S)


def fields(data: bytes, harness: Callback, execute: Callable[[bytes], object]) -> Sequence[Field]:
    """Return the values that the harness reads from an input."""
    return harness.split(data, execute)


class _Recorder:
    """Stand-ins for the functions of atheris that instrument code and start libFuzzer."""

    def __init__(self, settings: HarnessSettings) -> None:
        self._settings = settings
        self._include: list[str] = []
        self._exclude: list[str] = []
        self._is_restricted = True
        self.callback: Callback | None = None
        self.is_fuzzing = False
        self.kept: list[object] = []
        """Objects that must not be collected while the callback is in use."""

    @contextlib.contextmanager
    def replacing(self, atheris: Any) -> Iterator[None]:
        """Replace `Setup` and `Fuzz` in this context, and the instrumenting functions for good."""
        usual = atheris.Setup, atheris.Fuzz
        atheris.Setup, atheris.Fuzz = self._setup, self._fuzz
        atheris.instrument_all = self._instrument_all
        atheris.instrument_imports = self._instrument_imports
        atheris.instrument_func = lambda func: func
        # The farm reads the patterns and prefixes from the code instead.
        atheris.enabled_hooks = set()
        try:
            yield
        finally:
            atheris.Setup, atheris.Fuzz = usual

    def _instrument_all(self) -> None:
        self._is_restricted = False

    def _instrument_imports(
        self,
        include: Sequence[str] | None = None,
        exclude: Sequence[str] | None = None,
        enable_loader_override: bool = True,
    ) -> contextlib.AbstractContextManager[None]:
        del enable_loader_override
        self._include += [name.partition(".")[0] for name in include or ()]
        self._exclude += exclude or ()
        self._is_restricted &= bool(include)
        return contextlib.nullcontext()

    def _setup(
        self, args: Sequence[str], test_one_input: Callable[[bytes], object], **options: Any
    ) -> list[str]:
        flags, words, unused = read_setup_flags(args, self._settings)
        self.callback = Callback(
            function=test_one_input,
            flags=flags,
            words=words,
            unused=unused,
            mutator=options.get("custom_mutator"),
            crossover=options.get("custom_crossover"),
            include=tuple(self._include) if self._is_restricted else (),
            exclude=tuple(self._exclude),
        )
        return [it for it in args if not str(it).startswith("-") or str(it).startswith("--")]

    def _fuzz(self) -> None:
        self.is_fuzzing = True
        raise suspending.Suspended


_recorders: list[_Recorder] = []
