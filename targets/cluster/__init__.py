"""Your own cluster of real programs, under process and network faults; see docs/clusters.md."""
