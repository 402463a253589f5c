"""Shortens the names of jobs on functions, harnesses and servers to what the user typed."""

from __future__ import annotations

import collections
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.toolkit import front_ends

_OWN_CODE: Final = re.compile(
    r"(?:py\w+|libfuzzer):\w+@(?:name|file)://([^?=#]+)(?:\?[^#]*?)?(==[^=&#]+)?(#\d+)?"
)
_OF_METHODS: Final = re.compile(r"^([^=#]+)")
"""The class in the short name of a job on its methods, which is shown as `mylib:Parser.*`."""
_PREFIX: Final = re.compile(r"(?:api:\w+@app|pytest:tests@suite)://")
_CONFIGURED: Final = re.compile(r"@(?:server|cluster)://")
_IN_FOLDER: Final = re.compile(
    r"\w+:fuzz@(?:package|cargo)://([^?]+)\?(?:.*&)?(?:func|bin)=([\w-]+)[^#]*(#\d+)?"
)


def _check(job: str) -> str:
    return job.partition(":")[2].partition("@")[0]


def _is_of_methods(job: str) -> bool:
    return _check(job) == front_ends.of(job).methods_check


def shortened(jobs: Sequence[str]) -> dict[str, str]:
    """Return the name to show for each job. Jobs that differ only in options show those.

    >>> shortened(["pyfunction:call@name://mylib:loads?format=toml&package=mylib==1.2#2"])
    {'pyfunction:call@name://mylib:loads?format=toml&package=mylib==1.2#2': 'mylib:loads==1.2#2'}
    """
    short = {job: it.expand(r"\1\2\3") if (it := _OWN_CODE.fullmatch(job)) else job for job in jobs}
    short |= {job: _OF_METHODS.sub(r"\1.*", short[job]) for job in jobs if _is_of_methods(job)}
    short |= {job: it.expand(r"\1:\2\3") for job in jobs if (it := _IN_FOLDER.fullmatch(job))}
    short |= {job: _CONFIGURED.sub("@", job) for job in jobs if _CONFIGURED.search(job)}
    short |= {job: short_form(job) for job in jobs if "@code://" in job}
    short |= {job: job[it.end() :] for job in jobs if (it := _PREFIX.match(job))}
    counts = collections.Counter(short.values())
    return {
        job: name if counts[name] == 1 else _with_options(job, jobs) for job, name in short.items()
    }


def full_name(job: str) -> str:
    """Return the name of a job as users write it, with all of its options.

    >>> full_name("pyfunction:methods@name://mylib:Parser?allow=KeyError")
    'mylib:Parser.* --allow KeyError'
    """
    name = short_form(job)
    return re.sub(r"^[^@ ]+", r"\g<0>.*", name) if _is_of_methods(job) else name


def _with_options(job: str, jobs: Sequence[str]) -> str:
    names = [full_name(it).replace(" #", "#") for it in (job, *jobs)]
    if names.count(names[0]) == 2:
        return names[0]
    alike = [other for other, name in zip(jobs, names[1:], strict=True) if name == names[0]]
    checks = [_check(other) for other in alike]
    mark = _check(job) if checks.count(_check(job)) == 1 else alike.index(job) + 1
    name, sign, lane = names[0].partition("#")
    return f"{name} ({mark}){sign}{lane}"


def target_name(selection: str) -> str:
    """Return the target of a selection. For the user's own code, that is its module or path.

    >>> target_name("resp:parse@redis-py"), target_name("pyfunction:call@name://lib:loads")
    ('resp', 'lib')
    """
    name = re.split(r"@| [-(#]|#", short_form(selection))[0].strip("'")
    # The folder of a Go or Rust target, such as `.`, does not identify it.
    return name if front_ends.of(selection).is_compiled else name.partition(":")[0]
