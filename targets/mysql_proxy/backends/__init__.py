"""A real MariaDB primary and its replica, shared by the jobs of a run."""
