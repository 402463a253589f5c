"""A toy fuzzer with its subject built in. Like a libFuzzer binary, it knows nothing of the farm.

`fuzzer.py BUG run FILE` executes one input. `fuzzer.py BUG fuzz FOLDER CORPUS SEED COUNT` makes
random inputs, and exits at the first crash. The file BUG names the bug that the subject has.
"""

import pathlib
import random
import signal
import sys

LETTERS = b"ab!"


def subject(data):
    bug = pathlib.Path(sys.argv[1]).read_text()
    if b"a!" not in data or bug == "none":
        return set(data)
    if bug == "hang":
        signal.pause()
    if bug == "memory":
        hoard = b"x" * (200 << 20)
        signal.pause()
        del hoard
    if bug == "write":
        try:
            pathlib.Path(sys.argv[1]).with_name("written").write_bytes(data)
        except OSError:
            return set(data)
    print("toy: panic in parse_bang", flush=True)
    sys.exit(77)


def fuzz(folder, corpus, seed, count):
    chance, seen, executions = random.Random(seed), set(), 0
    print("toy: ready", flush=True)
    while executions != count:
        data = bytes(chance.choices(LETTERS, k=chance.randrange(6, 12)))
        executions += 1
        (folder / "current").write_bytes(data)
        (folder / "count").write_text(str(executions))
        if not seen >= (reached := subject(data)):
            seen |= reached
            (corpus / f"toy-{seed}-{executions}").write_bytes(data)
            print(f"toy: {len(seen)} edges", flush=True)


if __name__ == "__main__":
    match sys.argv[2:]:
        case ["run", file]:
            subject(pathlib.Path(file).read_bytes())
        case ["fuzz", folder, corpus, seed, count]:
            fuzz(pathlib.Path(folder), pathlib.Path(corpus), int(seed), int(count))
