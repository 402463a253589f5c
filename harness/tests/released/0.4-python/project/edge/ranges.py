def covered(ranges):
    total = 0
    reached = 0
    for start, end in sorted(ranges):
        total += max(end - max(start, reached), 0)
        reached = end
    return total
