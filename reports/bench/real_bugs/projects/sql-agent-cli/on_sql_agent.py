"""Connects the package to the target `mysql`."""

from sql_agent.validation import QueryValidationError, validate_query


def classify(sql):
    """Return whether the tool sends the statement to MySQL."""
    try:
        validate_query(sql, "mysql")
    except QueryValidationError:
        return False
    return True
