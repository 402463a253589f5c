"""Starts and stops the cluster of `--distribute local`, which `local_keeper` runs."""

from __future__ import annotations

import contextlib
import json
import select
import subprocess
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.distributed.coordinator.address import Address, parse
from fuzzfarm.harness.support import extras
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.processes import python_children

if TYPE_CHECKING:
    from distributed import Security

START_S: Final = deadlines.scaled(60.0)
STOP_S: Final = deadlines.scaled(10.0)
_KEEPER: Final = (f"{__package__}.local_keeper",)


@contextlib.contextmanager
def started(count: int, program: Sequence[str] = _KEEPER) -> Iterator[tuple[Address, Security]]:
    """Yield the address and the credentials of a new cluster with `count` one-core nodes.

    The keeper ends the cluster when its stdin closes, which also happens if this process is killed.
    `program` is the keeper's module and its first arguments.
    """
    keeper = python_children.start(
        python_children.module_command(*program, str(count)),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        start_new_session=True,  # after Ctrl-C, the nodes must still send their last findings
    )
    assert keeper.stdin is not None
    assert keeper.stdout is not None
    try:
        with extras.needed("distributed", "--distribute local"):
            import cryptography  # noqa: F401 (the keeper needs it)
            from distributed import Security

        is_ready = select.select([keeper.stdout], [], [], START_S)[0]
        record = json.loads((is_ready and keeper.stdout.readline()) or "{}")
        if "address" not in record:
            cause = record.get("error", "it ended" if is_ready else f"it took over {START_S:g} s")
            raise MissingError(f"cannot start the local cluster: {cause}")
        # dask has no type annotations for this call.
        security = Security(**record["security"])  # type: ignore[no-untyped-call]
        yield parse(record["address"]), security
    finally:
        keeper.stdin.close()
        keeper.stdout.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            keeper.wait(STOP_S)
