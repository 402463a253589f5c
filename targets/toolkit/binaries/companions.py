"""Finds the seed corpus, dictionary and options of a fuzz target by OSS-Fuzz's naming.

For `fuzz_x.py` or the binary `fuzz_x`, these are `fuzz_x.dict`, `fuzz_x.options`, and the seeds
that `harvest.folders` finds.
"""

from __future__ import annotations

import configparser
import contextlib
import dataclasses
import pathlib
import string
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.spelling import ambiguity
from fuzzfarm.targets.toolkit import formats
from fuzzfarm.targets.toolkit.front_ends import CommonSettings, FailingInput
from fuzzfarm.targets.toolkit.harvest import folders
from fuzzfarm.targets.toolkit.kinds import Subject

LARGEST_BYTES: Final = 1 << 20
"""The size of the largest input, unless `max_len` allows more. It is libFuzzer's limit too."""
USUAL_BYTES: Final = 4096
"""The size of the largest generated input, unless `max_len` or a larger seed changes it."""
MEMORY_MIB: Final = 2048
"""The default of libFuzzer's `-rss_limit_mb`."""
USUAL_SECONDS: Final = 5
"""The time limit of an input, unless `-timeout` changes it."""
NO_LIMIT: Final = 1_000_000
"""The seconds or MiB that stand for a limit that was switched off with 0."""
SEARCH_FLAGS: Final = (
    "max_len", "len_control", "only_ascii", "use_value_profile", "mutate_depth", "cross_over",
    "use_cmp", "use_counters", "use_memmem", "reduce_inputs", "shrink", "entropic",
    "prefer_small", "shuffle", "keep_seed", "cross_over_uniform_dist",
)  # fmt: skip
"""The libFuzzer flags that only change the search, and are passed on to it."""
LIMIT_FLAGS: Final = ("timeout", "rss_limit_mb", "malloc_limit_mb", "detect_leaks")
FLAGS: Final = (*SEARCH_FLAGS, *LIMIT_FLAGS, "dict")
"""The libFuzzer flags that belong to one fuzz target, and not to the run."""
_ASCII: Final = bytes(code if chr(code) in string.printable else ord(" ") for code in range(128))
PRINTABLE: Final = _ASCII * 2
"""The translation of libFuzzer's `-only_ascii`: it drops the top bit, and blanks control codes."""
NEEDLESS_FLAGS: Final = frozenset(
    """ignore_crashes ignore_timeouts ignore_ooms print_final_stats verbosity close_fd_mask reload
    print_funcs print_pcs report_slow_units create_missing_dirs""".split()  # noqa: SIM905 - shorter
)
"""The flags that ask for what the farm does anyway, or that only change libFuzzer's own output."""


@dataclasses.dataclass(frozen=True, slots=True)
class Companions:
    """The files that come with a fuzz target, and the libFuzzer flags that apply to it."""

    seeds: tuple[pathlib.Path, ...]
    """Folders and zip files."""
    dictionary: pathlib.Path | None
    flags: Mapping[str, int]
    path: pathlib.Path
    """The path of the fuzz target without `.py`, from which the names of the files follow."""

    def limits(self) -> dict[str, Any]:
        """Return the values for a check's fields that the flags ask for."""
        return limits_of(self.flags)

    def settings(self) -> dict[str, Any]:
        """Return the seeds and flags as JSON data for `Described.settings`."""
        return {
            "seeds": [*map(str, self.seeds)],
            "flags": dict(self.flags),
            "companions_of": str(self.path),
            "harness": self.path.name,
        }


def limits_of(flags: Mapping[str, int]) -> dict[str, Any]:
    """Return the values for a check's fields that libFuzzer's flags ask for."""
    limits: dict[str, Any] = {
        "max_size_bytes": max(flags.get("max_len", 0), LARGEST_BYTES),
        "memory_mib": flags.get("rss_limit_mb", MEMORY_MIB) or NO_LIMIT,
    }
    if "timeout" in flags:
        limits["timeout_s"] = float(flags["timeout"] or NO_LIMIT)
    return limits


def of(
    path: pathlib.Path, *given: Mapping[str, str], source: pathlib.Path | None = None
) -> Companions:
    """Return the companions of a fuzz target. Raise FarmError if a flag has an invalid value.

    Flags in `given` take precedence over the options file, and later ones over earlier ones.
    Seeds may also be beside the `source` file of a compiled target.
    """
    name, folder = path.name.removesuffix(".py"), path.parent
    flags = _options(folder / f"{name}.options")
    for more in given:
        flags.update(more)
    named = [folder / flags["dict"]] if "dict" in flags else []
    dictionaries = (*named, *(folder / it / f"{name}.dict" for it in ("", "dictionaries")))
    seeds = folders.of_harness(folder / name, source)
    numbers = {
        flag: number(flag, value, path.name)
        for flag, value in flags.items()
        if flag in FLAGS and flag != "dict"
    }
    dictionary = next(filter(pathlib.Path.is_file, dictionaries), None)
    return Companions(seeds, dictionary, numbers, folder / name)


def limit_flags(
    path: pathlib.Path, options: Mapping[str, Sequence[str]], failing: FailingInput
) -> dict[str, int]:
    """Return the flags that decide whether an input fails. The recorded limits take precedence."""
    # libFuzzer's own default is 20 minutes.
    flags = {"timeout": USUAL_SECONDS} if failing.kind == "hang" else {}
    with contextlib.suppress(FarmError):  # a run reports the mistake in the options file
        flags |= of(path, given_flags(options)).flags
    flags |= failing.limits
    return {flag: flags[flag] for flag in LIMIT_FLAGS if flag in flags}


def number(flag: str, value: str, source: str) -> int:
    """Return the value of a numeric flag. Raise FarmError if it is not a whole number."""
    if problem := ambiguity(value):
        raise FarmError(f"{source}: -{flag}={problem}")
    if not (value.isascii() and value.isdecimal() and len(value) < 10):
        raise FarmError(f"{source}: -{flag}={value} is invalid: give a whole number of 0 or more")
    return int(value)


def given_flags(options: Mapping[str, Sequence[str]]) -> dict[str, str]:
    """Return the last value of each libFuzzer flag among the options of a selection."""
    return {name: values[-1] for name, values in options.items() if name in FLAGS and values}


def collect(subject: Subject) -> Iterator[bytes]:
    """Yield the samples of a described subject's format, and its own seeds."""
    yield from format_samples(subject)
    yield from own_seeds(subject)


def format_samples(subject: Subject) -> Iterator[bytes]:
    """Yield those samples of a described subject's format, if any, that its flags allow."""
    settings = CommonSettings.of_subject(subject)
    flags = settings.flags or {}
    if settings.format:
        # A longer sample would raise the length of all inputs, which slows the search down.
        longest = flags.get("max_len") or USUAL_BYTES
        samples = formats.FORMATS[settings.format].seed_inputs()
        short = (data for data in samples if 0 < len(data) <= longest)
        yield from (data for data in short if data.isascii() or not flags.get("only_ascii"))


def own_seeds(subject: Subject) -> Iterator[bytes]:
    """Yield the seeds in the folders and zip files of a described subject."""
    settings = CommonSettings.of_subject(subject)
    largest = max((settings.flags or {}).get("max_len", 0), LARGEST_BYTES)
    return folders.contents(map(pathlib.Path, settings.seeds), largest)


def max_len(flags: Mapping[str, int], seed_sizes: Iterable[int]) -> int:
    """Return the size of the largest input to generate, as libFuzzer chooses it."""
    return flags.get("max_len") or min(max((USUAL_BYTES, *seed_sizes)), LARGEST_BYTES)


def _options(path: pathlib.Path) -> dict[str, str]:
    """Return the flags in the `[libfuzzer]` section of an options file, if there is one."""
    if not path.is_file():
        return {}
    parser = configparser.ConfigParser(
        interpolation=None, strict=False, inline_comment_prefixes=("#", ";")
    )
    try:
        parser.read_string(bounded_files.text(path))
    except (OSError, ValueError, configparser.Error) as error:
        raise FarmError(
            f"{path} cannot be read: {one_line(error)}: write [libfuzzer], and below it lines "
            "such as max_len = 8192"
        ) from error
    return dict(parser["libfuzzer"]) if parser.has_section("libfuzzer") else {}
