"""The times after a report at which a node gives up its work, unless a new order has come.

Cancelling a dask task would leave its processes running, and dask does not notice a frozen process
or a cut link in time. A node therefore has to stop by itself.
"""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.support import deadlines

PAUSE_S: Final = 1.0
"""The workers are paused. They keep their heaps, so a late order only loses the time in between."""
STOP_S: Final = deadlines.scaled(5.0)
"""The supervisor stops with all of its processes. A late order starts another one."""
EXPIRE_S: Final = deadlines.scaled(15.0)
"""The session removes the workspace and exits. A later order gets an error."""
SHUTDOWN_S: Final = deadlines.scaled(10.0)
"""The time that a supervisor has to stop gracefully after the last order, before it is killed."""
ABANDON_S: Final = deadlines.scaled(3.0)
"""The time that a supervisor has to stop gracefully after its lease has ended."""
