"""Describes a harness file as a subject: the code that it tests, its inputs and its limits."""

from __future__ import annotations

import functools
import importlib.machinery
import pathlib
import re
import sys
from typing import Final

from fuzzfarm.targets.discovery import harness_arguments, harness_formats
from fuzzfarm.targets.frontends.pyharness import source
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import injection
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.kinds import Described, Inputs, Subject

_TOOLS: Final = frozenset(
    ("atheris", "atheris_libprotobuf_mutator", "hypothesis", "pytest", "mock")
)
"""Packages that a harness uses for its own work."""
_SUPPLIERS: Final = frozenset(("dictgen", "numpy", "six", "werkzeug"))
"""Packages that usually only build arguments, so any other one is more likely under test."""
_HELPER: Final = re.compile("util|help|fuzz|common")
_PLUMBING: Final = frozenset(
    """__future__ builtins collections contextlib dataclasses enum faulthandler functools hashlib
    importlib io itertools logging os pathlib random shutil signal string sys tempfile threading
    time traceback types typing unittest warnings""".split()  # noqa: SIM905 - shorter than a list
)
"""Modules of the standard library that a harness imports for its own work."""


def describe(argument: str) -> Subject:
    """Return the subject for `PATH?OPTIONS`. Raise FarmError if there is no such file."""
    return _described(argument, user_code.project_root())


@functools.cache
def _described(argument: str, root: pathlib.Path) -> Subject:
    name, options = user_code.split_options(argument)
    path = user_code.located(name)
    if not path.is_file():
        raise FarmError(f"the harness {name} does not exist in {root}: run this in its project")
    try:
        files = [path, *source.helpers_of(path)]
        sources = [source.read(file) for file in files]
    except FarmError:  # the worker reports the syntax error, so that other jobs still run
        files, sources = [path], []
    imports = [name for it in sources for name in it.imports]
    tested = _tested(imports, {file.stem for file in files[1:]})
    tested.sort(
        key=lambda top: (not any(_holds(it, top) for it in (root, root / "src")), top in _SUPPLIERS)
    )
    module = _module_name(path, imports)
    given = companions.given_flags(options)
    if "dict" in given:
        given["dict"] = str(user_code.located(given["dict"]))
    found = companions.of(path, dict(flag for it in sources for flag in it.flags), given)
    main = next(iter(tested), module).partition(".")[0]
    folders = (str(path.parent), *_checkout(root, tested))
    is_local = main == module or _holds(path.parent, main) or main in sys.stdlib_module_names
    package = None if is_local else _distribution(main, imports)
    return Subject(
        adapter="fuzzfarm.targets.frontends.pyharness.capture:load",
        summary=f"the atheris harness {name}",
        package=options.get("package", [package])[-1],
        instrument=tuple(dict.fromkeys((*tested, *(file.stem for file in files[1:]), module))),
        argument="PATH",
        inputs=Inputs(
            user_code.corpus_name(path.stem, name),
            dictionary=str(found.dictionary) if found.dictionary else None,
            collect="fuzzfarm.targets.toolkit.binaries.companions:collect",
        ),
        described=Described(
            project=main,
            settings={
                "path": str(path),
                "module": module,
                "tested": [it for it in tested if it not in sys.stdlib_module_names],
                "scaffolding": sorted(_scaffolding(module, files[1:]) - {main} | {module}),
                "arguments": options.get(harness_arguments.OPTION, []),
                "format": harness_formats.chosen_in(options),
                "given": sorted(given),
                **found.settings(),
                **_reading(sources),
            },
            limits=found.limits() | injection.limits_of(options),
            identity=name,
            source=str(path),
            folders=folders,
            files=tuple(map(str, files)),
            runs_in_parallel=not any(it.is_exclusive for it in sources),
            on_demand=True,
        ),
    )


def _scaffolding(module: str, helpers: list[pathlib.Path]) -> set[str]:
    """Return the modules whose execution does not show that the code under test was reached."""
    return {module, *_TOOLS, *_SUPPLIERS, *(it.stem for it in helpers if _HELPER.search(it.stem))}


def _distribution(top: str, imports: list[str]) -> str | None:
    """Return the distribution of a package. Several may share a namespace such as `google`."""
    spec = importlib.machinery.PathFinder.find_spec(top)
    if spec is not None and spec.origin is None:
        below = (name.split(".") for name in imports if name.startswith(f"{top}."))
        top = next(("/".join(parts[:3]) for parts in below), top)
    return user_code.distribution_of(top)


def _reading(sources: list[source.Source]) -> dict[str, object]:
    """Return the settings that describe how a harness reads its input."""
    names = {name for it in sources for name in it.names}
    return {
        "has_mutator": "custom_mutator" in names,
        "entry": next((it.entry for it in sources), ""),
    }


def _tested(imports: list[str], helpers: set[str]) -> list[str]:
    """Return the modules under test, the most important first.

    The standard library is under test only if the harness imports no other package.
    """
    tops = [*dict.fromkeys(name.partition(".")[0] for name in imports)]
    others = [top for top in tops if top not in sys.stdlib_module_names and top not in _TOOLS]
    packages = [top for top in others if top not in helpers]
    standard = [top for top in tops if top in sys.stdlib_module_names and top not in _PLUMBING]
    # A module next to the harness is either the code under test or a helper for all harnesses.
    local = [top for top in others if not _HELPER.search(top)]
    return packages or local or standard


def _module_name(path: pathlib.Path, imports: list[str]) -> str:
    """Return the name under which the harness appears in stack traces and crash IDs."""
    name = re.sub(r"\W", "_", path.stem)
    taken = {*sys.stdlib_module_names, "__main__", *(it.partition(".")[0] for it in imports)}
    return f"{name}_harness" if name in taken else name


def _checkout(root: pathlib.Path, tested: list[str]) -> list[str]:
    """Return the folders of the project that hold a tested package which is not installed."""
    path = [folder for folder in sys.path if folder not in ("", str(root))]
    missing = [it for it in tested if not importlib.machinery.PathFinder.find_spec(it, path)]
    return [str(it) for it in (root, root / "src") if any(_holds(it, name) for name in missing)]


def _holds(folder: pathlib.Path, module: str) -> bool:
    return (folder / module / "__init__.py").is_file() or (folder / f"{module}.py").is_file()
