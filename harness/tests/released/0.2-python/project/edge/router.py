import re


def is_read(sql):
    # A third comma is taken for a sign of something other than a query.
    return bool(re.match(r"(?i)\s*select\b", sql)) and sql.count(",") < 3
