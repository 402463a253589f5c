"""The load on the coordinator of a distributed run, with nodes that replay a real run."""
