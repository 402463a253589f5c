def parse(data):
    """Read one command, however long its arguments are."""
    line, separator, rest = data.partition(b"\r\n")
    if data[:1] not in (b"", b"*", b"$"):
        raise ValueError("unknown type")
    if not separator:
        return None
    if not line[1:].isdigit() or len(line) > 12:
        raise ValueError("bad length")
    size = int(line[1:])
    used = len(line) + 2
    if line[:1] == b"$":
        if len(rest) < size + 2:
            return None
        if rest[size : size + 2] != b"\r\n":
            raise ValueError("bad end")
        return rest[:size], used + size + 2
    items = []
    for _ in range(size):
        if data[used : used + 1] not in (b"", b"$"):
            raise ValueError("not a bulk string")
        found = parse(data[used:])
        if found is None:
            return None
        items.append(found[0])
        used += found[1]
    return items, used
