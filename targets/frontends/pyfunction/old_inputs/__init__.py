"""Replays the Hypothesis test cases that earlier versions stored for `typed` and `methods`.

Their meaning depends on the exact strategies here, so these must not change.
"""
