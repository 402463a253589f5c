"""Lets tests signal their child processes, however pytest was started.

A shell starts a background job with SIGINT ignored, and `nohup` does the same with SIGHUP. Children
inherit an ignored signal, but not a handler, so a handler that does nothing protects only pytest.
This is a pytest plugin, named in pyproject.toml.
"""

from __future__ import annotations

import signal


def pytest_configure() -> None:
    for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGTERM):
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
