"""Filled state directories for the tests of `fuzz corpus`, and a writer that pushes in a loop."""

from __future__ import annotations

import hashlib
import pathlib
import random
import subprocess
import sys

from fuzzfarm.harness.corpora.archive import local_corpus
from fuzzfarm.harness.corpora.archive.pack import Key
from fuzzfarm.harness.corpora.archive.pull import pull
from fuzzfarm.harness.corpora.archive.push import Push
from fuzzfarm.harness.corpora.archive.remote import Remote, open_place
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests.farm import pause
from fuzzfarm.harness.workers.protocol.corpus_index import lines_of

LIMIT_S = 240.0
PARSE, TOTAL = Key("resp", "parse"), Key("sql", "total")


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def stock(home: Home, key: Key, inputs: list[bytes], **verdicts: str) -> list[str]:
    """Add inputs to a corpus, with a verdict in each of these indexes. Return their names."""
    folder, claims = local_corpus.folder(home, key), local_corpus.claims(home, key)
    folder.mkdir(parents=True, exist_ok=True)
    claims.mkdir(parents=True, exist_ok=True)
    names = [sha256(data) for data in inputs]
    for name, data in zip(names, inputs, strict=True):
        (folder / name).write_bytes(data)
    for index, verdict in verdicts.items():
        with (claims / index).open("ab") as file:
            file.write(lines_of(dict.fromkeys(names, verdict)))
    return names


def some(number: int, seed: int, most_bytes: int = 200) -> list[bytes]:
    """Return distinct inputs that depend only on the seed."""
    rng = random.Random(seed)
    return [
        b"%d %d " % (seed, at) + rng.randbytes(rng.randrange(most_bytes)) for at in range(number)
    ]


def everything(home: Home) -> dict[Key, dict[str, bytes]]:
    """Return all inputs in a state directory."""
    return {
        key: {
            name: (local_corpus.folder(home, key) / name).read_bytes()
            for name in local_corpus.files(home, key)
        }
        for key in local_corpus.keys(home)
    }


def write_on(place: Remote, root: pathlib.Path, writer: int, rounds: int) -> None:
    """Push a new input from a new state directory in each round, as CI matrix jobs do."""
    for number in range(rounds):
        home = open_home(root / f"{writer}-{number}")
        stock(home, PARSE, [b"%d of writer %d" % (number, writer)], redis="+")
        Push(home, place, prune=False).run()


def race(where: str, root: pathlib.Path, rounds: int) -> None:
    """Pull while two processes push. Check that no pull misses an input, and that all arrive."""
    module = [sys.executable, "-P", "-m", "fuzzfarm.harness.tests.stocked"]
    writers = [
        subprocess.Popen([*module, where, str(root / "homes"), str(writer), str(rounds)])
        for writer in range(2)
    ]
    try:
        reads = 0
        while any(writer.poll() is None for writer in writers):
            came = pull(open_home(root / f"reader-{reads}"), [open_place(where)], lambda _: None)
            assert came.whole or not came.found, came
            reads += 1
            pause(0.05)
        assert [writer.wait(LIMIT_S) for writer in writers] == [0, 0]
    finally:
        for writer in writers:
            writer.kill()
            writer.wait()
    last = open_home(root / "last")
    assert pull(last, [open_place(where)], lambda _: None).whole
    expected = {b"%d of writer %d" % (at, writer) for at in range(rounds) for writer in range(2)}
    assert set(everything(last)[PARSE].values()) == expected


if __name__ == "__main__":
    where, homes, number, times = sys.argv[1:]
    write_on(open_place(where), pathlib.Path(homes), int(number), int(times))
