"""The fixed scenarios of the check `cluster:scenarios`; see docs/reference/configuration.md.

`registry` has the check. This module imports nothing, because the target reads `THRESHOLDS`.
"""

from __future__ import annotations

from typing import Final

THRESHOLDS: Final = {
    "ten-nodes": "10 nodes that join in a chain agree on the membership within 15 s",
    "detection": "a killed node of 5 disappears from the others' members within 30 s",
    "churn": "100 keys reach all remaining nodes within 60 s while 3 of 17 nodes are killed",
    "many-keys": "2,000 keys from each of 5 nodes reach all nodes within 60 s",
    "election": "new nodes elect exactly one leader within 20 s",
    "replication": "100 acknowledged writes reach all nodes within 30 s",
    "failover": "another node takes over from a killed leader within 60 s",
    "split-brain": "a leader in a minority steps down within 25 s, and the minority elects none",
}
"""The default threshold of each scenario, by name."""
