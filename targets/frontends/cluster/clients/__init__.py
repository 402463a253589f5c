"""The clients that write to a cluster and ask its nodes for their state."""
