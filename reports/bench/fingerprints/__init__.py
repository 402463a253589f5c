"""A data set of crashes from bugs injected into real packages, for scoring grouping rules.

Each crash occurrence (a "sighting") is labelled with the bug that caused it.
"""
