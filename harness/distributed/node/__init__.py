"""The part of a distributed run that works on a node."""
