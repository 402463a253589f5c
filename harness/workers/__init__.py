"""Code that runs inside a child process: start-up, limits, sandbox, replay and minimizing."""
