"""HTTP/1 framing: where the messages on a connection begin and end, and what they contain."""
