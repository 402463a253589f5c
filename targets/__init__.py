"""The built-in targets, one package each, and the toolkit, discovery and support packages."""

from fuzzfarm.targets.support import old_names

old_names.serve_moved()
