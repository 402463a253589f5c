"""The posting lists of a search index, which store the gaps between documents in blocks."""

from typing import NamedTuple

BLOCK = 32


class Posting(NamedTuple):
    document: int
    frequency: int


def encode(postings: list[Posting]) -> list[list[int]]:
    blocks, first = [], 0
    for at in range(0, len(postings), BLOCK):
        block = [postings[at].document - first]
        first = previous = postings[at].document
        for document, frequency in postings[at : at + BLOCK]:
            gap, previous = document - previous, document
            block += [2 * gap + 1] if frequency == 1 else [2 * gap, frequency]
        blocks.append(block)
    return blocks


def decode(blocks: list[list[int]]) -> list[Posting]:
    postings, first = [], 0
    for skip, *rest in blocks:
        document = first + skip
        first += skip
        numbers = iter(rest)
        for number in numbers:
            document += number // 2
            postings.append(Posting(document, 1 if number % 2 else next(numbers)))
    return postings
