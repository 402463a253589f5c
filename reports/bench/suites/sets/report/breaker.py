"""A circuit breaker, which opens after consecutive failures and closes after good probes."""

FAILURES = 10
PROBES = 8
PAUSE_S = 30


class Breaker:
    def __init__(self) -> None:
        self.state = "closed"
        self.failures = self.probes = self.pause_s = 0

    def succeed(self) -> None:
        if self.state == "closed":
            self.failures = 0
            return
        self.probes += 1
        if self.probes == PROBES:
            self.state, self.failures = "closed", 0

    def fail(self) -> None:
        self.failures += 1
        if self.state == "probing" or self.failures >= FAILURES:
            self.state, self.pause_s = "open", PAUSE_S

    def wait(self, seconds: int) -> None:
        if self.state == "open":
            self.pause_s -= seconds
            if self.pause_s <= 0:
                self.state, self.probes = "probing", 0
