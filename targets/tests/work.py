"""Counts work in executed lines, which a busy machine does not change."""

import sys


def lines_executed(action, inside=""):
    """Call `action`, and count the lines that it executes in files whose path has `inside`."""
    count = 0

    def trace(frame, event, _argument):
        nonlocal count
        count += event == "line"
        return trace if inside in frame.f_code.co_filename else None

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        action()
    finally:
        sys.settrace(before)
    return count
