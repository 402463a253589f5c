"""Runs Hypothesis tests through its public API, without coverage guidance.

This is the fallback for a release of Hypothesis whose private names do not fit the engine.
"""
