"""LZ78 compression, which clears its table of phrases when that is full."""

PHRASES = 48


def compress(text: str) -> list[tuple[int, str]]:
    pairs, codes, phrase = [], {"": 0}, ""
    for character in text:
        if phrase + character in codes:
            phrase += character
            continue
        pairs.append((codes[phrase], character))
        codes[phrase + character], phrase = len(codes), ""
        if len(codes) == PHRASES:
            codes = {"": 0}
    if phrase:
        pairs.append((codes[phrase], ""))
    return pairs


def expand(pairs: list[tuple[int, str]]) -> str:
    text, phrases = "", [""]
    for code, character in pairs:
        phrases.append(phrases[code] + character)
        text += phrases[-1]
        if len(phrases) >= PHRASES:
            phrases = [""]
    return text
