"""Describes a libFuzzer binary as a subject, with its seeds, dictionary and limits."""

from __future__ import annotations

import configparser
import contextlib
import pathlib
from typing import Final

from fuzzfarm.targets.discovery import harness_arguments, harness_formats
from fuzzfarm.targets.discovery.former_names import C_SUFFIXES
from fuzzfarm.targets.frontends.libfuzzer import build_settings
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.text_encoding import text_of
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.kinds import Described, Inputs, Subject

PROJECT: Final = "native"
"""The name in crash IDs. It is fixed, so that an ID survives moving or renaming the binary."""
_SANITIZERS: Final = ("asan", "ubsan", "msan", "lsan", "tsan")


def describe(argument: str) -> Subject:
    """Return the subject for `PATH?OPTIONS`. The file is examined only when a job is prepared."""
    name, options = user_code.split_options(argument)
    path = user_code.located(name)
    given = companions.given_flags(options)
    if "dict" in given:
        given["dict"] = str(user_code.located(given["dict"]))
    found = companions.of(path, given, source=_source_of(path))
    settings = {"binary": str(path), "environment": sanitizer_options(path), **found.settings()}
    settings["arguments"] = options.get(harness_arguments.OPTION, [])
    settings["format"] = harness_formats.chosen_in(options)
    settings |= build_settings.settings_of(path)
    return Subject(
        adapter="fuzzfarm.targets.frontends.libfuzzer.elf:read",
        summary=f"the libFuzzer binary {name}",
        argument="PATH",
        inputs=Inputs(
            user_code.corpus_name(path.name, name),
            dictionary=str(found.dictionary) if found.dictionary else None,
            collect="fuzzfarm.targets.toolkit.binaries.companions:collect",
        ),
        described=Described(
            project=PROJECT,
            settings=settings,
            limits=found.limits(),
            identity=name,
            source=str(path),
        ),
    )


def _source_of(binary: pathlib.Path) -> pathlib.Path | None:
    """Return the project's fuzz target that has the binary's name, or else its only one."""
    from fuzzfarm.targets.toolkit.harvest import files, folders

    root, topic = user_code.project_root(), folders.topic_of(binary.name)
    sources = [it for it in files.listed(root, []) if it.suffix in C_SUFFIXES]
    named = [it for it in sources if folders.topic_of(it.stem) == topic]
    likely = [it for it in sources if "fuzz" in str(it.relative_to(root)).lower()]
    for candidates in (named, likely):
        found = [it for it in candidates if "LLVMFuzzerTestOneInput" in files.text_in(it)]
        if len(found) == 1:
            return found[0]
    return None


def sanitizer_options(binary: pathlib.Path) -> dict[str, str]:
    """Return the variables for the sections of the options file that name a sanitizer."""
    path = binary.with_name(f"{binary.name}.options")
    if not path.is_file():
        return {}
    parser = configparser.ConfigParser(interpolation=None, strict=False)
    with contextlib.suppress(configparser.Error):  # `companions` reports it
        parser.read_string(text_of(path.read_bytes()))
    return {
        f"{name.upper()}_OPTIONS": ":".join(f"{key}={value}" for key, value in parser[name].items())
        for name in _SANITIZERS
        if parser.has_section(name)
    }
