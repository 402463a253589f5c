"""Connects the package to the target `mysql`."""

from awslabs.mysql_mcp_server import mutable_sql_detector as detector


def classify(sql):
    """Return whether the server runs the statement in its read-only mode."""
    return not (detector.detect_mutating_keywords(sql) or detector.check_sql_injection_risk(sql))
