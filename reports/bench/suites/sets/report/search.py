"""The string search of Knuth, Morris and Pratt."""

from collections.abc import Iterator


def find_all(text: str, pattern: str) -> Iterator[int]:
    borders, matched = _borders(pattern), 0
    for end, character in enumerate(text, 1):
        while matched and character != pattern[matched]:
            matched = borders[matched - 1]
        if character == pattern[matched]:
            matched += 1
        if matched == len(pattern):
            yield end - matched
            matched = borders[-1]


def _borders(pattern: str) -> list[int]:
    borders, length = [0], 0
    for character in pattern[1:]:
        while length and character != pattern[length]:
            length = borders[length - 1]
        if character == pattern[length]:
            length += 1
        borders.append(length)
    return borders
