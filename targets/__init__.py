"""The built-in targets, one package each, and the toolkit, discovery and support packages."""
