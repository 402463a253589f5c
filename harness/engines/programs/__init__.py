"""The engine for packages, classes and typed functions, whose inputs are programs."""
