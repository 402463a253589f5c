"""The user's side of a distributed run: the connection, the loop and the allocation of jobs."""
