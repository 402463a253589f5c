"""Describes a Fuzz function as a subject: its package, its module, its seeds and its limits."""

from __future__ import annotations

import functools
import pathlib
from typing import Final

from fuzzfarm.targets.discovery import harness_formats
from fuzzfarm.targets.frontends.gofuzz import source
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.kinds import Described, Inputs, Subject

MEMORY_MIB: Final = 1024
"""The default memory limit of an execution."""
SPARE_MIB: Final = 256
"""The memory that the supervisor allows in addition to twice that limit."""


def describe(argument: str) -> Subject:
    """Return the subject for `FOLDER?func=NAME`. Raise FarmError if there is no such function."""
    return _described(argument, user_code.project_root())


@functools.cache
def _described(argument: str, root: pathlib.Path) -> Subject:
    name, options = user_code.split_options(argument)
    folder, function = user_code.located(name), options.get("func", [""])[-1]
    if not folder.is_dir():
        raise FarmError(f"the Go package {name} does not exist in {root}: run this in its project")
    if function not in (functions := source.functions_in(folder, all_builds=True)):
        fix = f"name one of {', '.join(functions)}" if functions else "run this in its project"
        raise FarmError(
            f"the Go package {name} has no function {function or 'of this name'}: {fix}"
        )
    module, path = source.module_of(folder)
    given = companions.given_flags(options)
    if "dict" in given:
        given["dict"] = str(user_code.located(given["dict"]))
    found = companions.of(folder / function, given)
    memory_mib = found.flags.get("rss_limit_mb", MEMORY_MIB) or companions.NO_LIMIT
    kept = folder / "testdata" / "fuzz" / function
    seeds = [*([kept] if kept.is_dir() else []), *found.seeds]
    identity = f"{path}/{folder.relative_to(module)}.{function}"
    return Subject(
        adapter="builtins:dict",
        summary=f"{function} in the Go package {name}",
        argument="FOLDER?func=NAME",
        inputs=Inputs(
            user_code.corpus_name(function, identity),
            dictionary=str(found.dictionary) if found.dictionary else None,
            collect="fuzzfarm.targets.frontends.gofuzz.seeds:collect",
            encode="fuzzfarm.targets.frontends.gofuzz.seeds:corpus_files",
        ),
        described=Described(
            project=path,
            settings={
                "folder": str(folder),
                "module": str(module),
                "function": function,
                "memory_mib": memory_mib,
                "seeds": [*map(str, seeds)],
                "harness": function,
                "seeds_in_code": "f.Add" if source.adds_seeds(folder, function) else "",
                "format": harness_formats.chosen_in(options),
                "flags": {},
            },
            # The process reports its own limit, with a stack. The supervisor's is the last resort.
            limits=found.limits() | {"memory_mib": 2 * memory_mib + SPARE_MIB},
            identity=identity,
            source=str(folder),
            definition=function,
            regressions=str(kept),
        ),
    )
