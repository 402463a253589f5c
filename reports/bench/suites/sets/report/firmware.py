"""A device with two slots for firmware. Any unexpected command abandons an update."""

PAGES = 2


class Device:
    def __init__(self) -> None:
        self.running = [b""] * PAGES
        self.spare: list[bytes] = []
        self.state, self.can_revert = "idle", False

    def handle(self, command: str, page: bytes = b"") -> None:
        match self.state, command:
            case "idle", "unlock":
                self.state = "unlocked"
            case "unlocked", "erase":
                self.state, self.spare = "writing", []
                self.can_revert = False
            case "writing", "write" if len(self.spare) < PAGES:
                self.spare.append(page)
            case "writing", "verify" if len(self.spare) == PAGES:
                self.state = "verified"
            case "verified", "reboot":
                self._swap("trial")
            case "trial", "verify":
                self.state, self.can_revert = "idle", True
            case "trial", _:
                self._swap("idle")
            case "unlocked", "revert" if self.can_revert:
                self._swap("idle")
            case _:
                self.state = "idle"

    def _swap(self, state: str) -> None:
        self.state, self.running, self.spare = state, self.spare, self.running
