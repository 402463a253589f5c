"""Shows the events of a run: console, summary, JUnit and metrics."""
