"""The engine for packages, classes and typed functions, whose inputs are programs.

A program is a short list of calls that prints as plain Python. This package searches for programs,
and `targets.frontends.pyfunction.programs` records, stores, runs and prints them.
"""
