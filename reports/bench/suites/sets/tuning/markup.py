"""A lossless tokenizer for XML-like markup."""

from collections.abc import Iterator


def tokenize(text: str) -> Iterator[tuple[str, str]]:
    while text:
        if text[0] != "<":
            token = text.partition("<")[0]
            yield "text", token
            text = text[len(token) :]
        elif text.startswith("<!--"):
            body, closer, text = text.partition("-->")
            yield "comment", body + closer
        elif text[1:9] == "![CDATA[":
            yield "open", text[:9]
            body, closer, text = text[9:].partition("]]>")
            if body:
                yield "text", body
            if closer:
                yield "close", closer
        else:
            end = _end_of_tag(text)
            yield "tag", text[:end]
            text = text[end:]


def _end_of_tag(text: str) -> int:
    is_quoted = False
    for at, character in enumerate(text):
        if character == '"':
            is_quoted = not is_quoted
        elif character == ">" and not is_quoted:
            return at + 1
    return len(text)
