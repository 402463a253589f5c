"""The session of a mail server, which starts again after three commands out of order."""


class Session:
    def __init__(self) -> None:
        self.state, self.errors = "new", 0
        self.chunks: list[bytes] = []
        self.delivered: list[bytes] = []

    def send(self, command: str, chunk: bytes = b"") -> bool:
        match self.state, command:
            case "new", "EHLO":
                self.state = "greeted"
            case "greeted", "STARTTLS":
                self.state = "encrypted"
            case "encrypted", "AUTH":
                self.state = "ready"
            case "ready", "MAIL":
                self.state = "sender"
            case "sender" | "recipient", "RCPT":
                self.state = "recipient"
            case "recipient" | "body", "BDAT":
                self.state = "body"
                self.chunks.append(chunk)
            case "recipient" | "body", "LAST":
                self.delivered.append(b"".join(self.chunks))
                self._restart("ready")
            case "ready" | "sender" | "recipient", "RSET":
                self.state = "ready"
            case "body", "RSET":
                self.state, self.chunks = "ready", []
            case _:
                self.errors += 1
                if self.errors == 3:
                    self._restart("new")
                return False
        return True

    def _restart(self, state: str) -> None:
        self.state, self.errors, self.chunks = state, 0, []
