"""The text of IPv6 addresses. An embedded IPv4 address is written with dots."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class Address:
    groups: tuple[int, ...]

    def __str__(self) -> str:
        groups = self.groups
        words = [f"{group:x}" for group in groups]
        if groups[5] == 0xFFFF and not any(groups[:5]):
            words[6:] = [_dotted(groups[6:])]
        elif groups[5] == 0x5EFE and groups[4] in (0, 0x200):  # an ISATAP tunnel
            words[4:] = [words[4], "5efe", _dotted(groups[6:])]
        end = longest = zeros = 0
        for at, word in enumerate(words, 1):
            zeros = zeros + 1 if word == "0" else 0
            if zeros > longest:
                end, longest = at, zeros
        if longest < 2:
            return ":".join(words)
        return ":".join(words[: end - longest]) + "::" + ":".join(words[end:])


def _dotted(groups: tuple[int, ...]) -> str:
    return ".".join(f"{group >> 8}.{group & 255}" for group in groups)
