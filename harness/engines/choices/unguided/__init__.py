"""Runs Hypothesis tests through its public API, without coverage guidance.

This is the fallback for a release of Hypothesis whose private names do not fit the engine.
They are tested whenever a job is loaded. If one fails later, the worker is replaced by an unguided
one, and the error is no crash.
"""
