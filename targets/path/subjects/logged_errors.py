"""Captures the exceptions that a server logs instead of raising them."""

from __future__ import annotations

import logging
import warnings


class Log(logging.Handler):
    """A log handler that keeps the last logged exception and prints nothing."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self.trouble: BaseException | None = None

    def emit(self, record: logging.LogRecord) -> None:
        """Store the record's exception, if it has one."""
        if record.exc_info and record.exc_info[1] is not None:
            self.trouble = record.exc_info[1]

    def take(self) -> BaseException | None:
        """Return the last exception and forget it."""
        trouble, self.trouble = self.trouble, None
        return trouble


def hush() -> None:
    """Ignore all warnings. They are meant for the server's authors, and some leave files open."""
    warnings.simplefilter("ignore")


def capture(*names: str) -> Log:
    """Add a `Log` to the root logger, route the named loggers to it, and ignore warnings."""
    hush()
    log = Log()
    logging.getLogger().addHandler(log)
    for name in names:
        logger = logging.getLogger(name)
        logger.handlers.clear()
        logger.propagate = True
    return log
