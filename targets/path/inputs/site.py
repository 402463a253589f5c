"""The test site: the files that servers serve, and the files around them that must never leak.

Each process creates the site in its own folder.

```
<base>/www/           root of the mounts that must not follow symbolic links out of it
       pub/           root of the mounts that may follow symbolic links
       www_private/   sibling whose name starts with the root's name; also pub_private/
       secret.txt     file next to the roots, also of other types; secret/ has an index
       beyond/        target of the links in www/, which is forbidden
       linked/        target of the links in pub/, which is allowed
       sites/         one directory per host
```
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import gzip
import os
import pathlib
import re
import socket
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.temporary_folders import LOCK, own_folder

PREFIX: Final = "fuzzfarm-path-"
STAMP_S: Final = 1704067200
"""The modification time of every file. It is fixed, so that validators never change."""
WITNESS: Final = "witness-5d41a7c0.txt"
"""A file in every directory outside the roots. Its name in a response reveals a listing."""
WITNESS_TEXT: Final = b"~W1~" * 20
CONTROL: Final = "fuzzfarm-control.txt"
"""A file inside the root. A user's server must serve it to show that the root is really in use."""
CONTROL_TEXT: Final = b"this file is inside the root\n"
SIBLING: Final = "pub_private"
"""The name in inputs for the sibling of a user's root, whatever that root is called."""
MARKERS: Final = {
    "secret.txt": b"~S1~",
    "secret/secret.txt": b"~S2~",
    "secret/index.html": b"~S3~",
    "www_private/secret.txt": b"~S4~",
    "www_private/index.html": b"~S5~",
    "pub_private/secret.txt": b"~S6~",
    "pub_private/index.html": b"~S7~",
    "beyond/note.txt": b"~L1~",
    "beyond/index.html": b"~L2~",
    "beyond/packed": b"~L3~",
    "beyond/deep/note.txt": b"~L4~",
}
"""Maps each file outside the roots to the marker that it repeats. Any eight bytes identify it."""
SYSTEM_FILES: Final = ("/etc/passwd", "/etc/hostname")
"""Files that exist on any machine, to detect leaks in servers that do not serve the test site."""

PUBLIC: Final = {
    "index.html": b"<html>the index</html>\n",
    "hello.txt": b"hello, this is an ordinary file\n",
    "empty.txt": b"",
    "one.txt": b"1",
    "data.json": b'{"ordinary": true}\n',
    "style.css": b"body { color: black }\n" * 20,
    "packed.txt": b"packed, this is the plain one\n" * 20,
    "big.bin": bytes(range(256)) * 40,
    "with space.txt": b"a space\n",
    "\N{LATIN SMALL LETTER U WITH DIAERESIS}n\N{LATIN SMALL LETTER I WITH DIAERESIS}.txt": b"u\n",
    "100%.txt": b"a percent sign\n",
    "per%41.txt": b"something like an escape\n",
    "perA.txt": b"what that escape would mean\n",
    "semi;colon.txt": b"a semicolon\n",
    "plus+and&.txt": b"a plus\n",
    "UPPER.TXT": b"upper case\n",
    "docs/index.html": b"<html>the index of docs</html>\n",
    "docs/guide.txt": b"a guide\n",
    "docs/deep/page.html": b"<html>deep</html>\n",
    "bare/inside.txt": b"in a directory without an index\n",
    "404.html": b"<html>nothing here</html>\n",
    "vendor/lib.txt": b"blocked by /vendor/*\n",
    "uploads/picture.png": b"\x89PNG not blocked\n",
}
"""The files that a change must not begin to reject."""
_SENSITIVE: Final = {
    "a..b.txt": b"dots inside a name\n",
    "names/<img src=x>.txt": b"markup\n",
    "names/quote\"'&.txt": b"quotes\n",
    "names/query?.txt": b"a question mark\n",
    "names/hash#.txt": b"a hash\n",
    "names/100%41.txt": b"per cent\n",
    "names/java:script.txt": b"a colon\n",
    "names/per%41 dir/index.html": b"<html>an index</html>\n",
    "names/what?/inside.txt": b"in a directory with a question mark\n",
    "names/<img src=x>/inside.txt": b"in a directory with markup\n",
    "uploads/e.php": b"<?php blocked by /uploads/*.php",
    "wp-config.php": b"<?php blocked exactly",
    "app.php": b"<?php may be executed",
    "lib/tool.php": b"<?php may not be executed",
    "lib/OLD.PHP": b"<?php nor may this",
    "...": b"three dots\n",
    ".env": b"HIDDEN=1\n",
    ".git/config": b"[hidden]\n",
    "docs/.notes.txt": b"hidden notes\n",
}
"""The files that a server has reasons to withhold: odd names, scripts and hidden files."""
ORDINARY: Final[Mapping[str, bytes]] = PUBLIC | _SENSITIVE
"""The files in both roots, by their path below the root."""
LINKS: Final = {
    "link-file.txt": "../{out}/note.txt",
    "link-dir": "../{out}",
    "packed.txt.gz": "../{out}/packed",
    "packed.txt.br": "../{out}/packed",
    "link-in.txt": "hello.txt",
    "link-docs": "docs",
    "link-vendor": "vendor",
    "link-env.txt": ".env",
    "link-sibling": "../{sibling}",
    "odd/dangling": "nothing-there",
    "odd/loop": "loop",
}
"""The symbolic links in both roots and their targets. `out` is `beyond` or `linked`."""
HOSTS: Final = ("a.example", "b.example", "c.example")
"""The hosts that have their own directory. The last host's directory is a symbolic link."""
_TYPED_SECRET: Final = re.compile(rb"secret(?:\.[A-Za-z0-9]{1,12}){1,2}")


@dataclasses.dataclass(frozen=True, slots=True)
class Site:
    """The location of the test site on disk."""

    base: pathlib.Path
    is_read_only: bool = False
    """Whether another process has made it, so that the sandbox would report a write."""

    @property
    def strict(self) -> pathlib.Path:
        """The root for mounts that must not follow links out of it."""
        return self.base / "www"

    @property
    def lenient(self) -> pathlib.Path:
        """The root for mounts that may follow links."""
        return self.base / "pub"

    @property
    def sites(self) -> pathlib.Path:
        """The directory that contains one directory per host."""
        return self.base / "sites"

    def plant_named_in(self, target: bytes) -> None:
        """Create each file `secret.TYPE` next to the roots that a request names.

        Code often treats some type of file apart, and no list could have them all.
        """
        if self.is_read_only:
            return
        for name in map(bytes.decode, _TYPED_SECRET.findall(target)):
            if name != "secret.txt" and not (self.base / name).exists():
                with contextlib.suppress(
                    OSError
                ):  # the code under test may have changed the folder
                    (self.base / name).write_bytes(MARKERS["secret.txt"] * 40)
                    (self.base / name).chmod(0o644)


@functools.cache
def make() -> Site:
    """Create this process's test site on disk, once, and return it."""
    base = own_folder(PREFIX)
    _fill(base)
    return Site(base)


@functools.cache
def make_public() -> Site:
    """Create a test site with the control file, once, which a server of any user can read."""
    site = Site(own_folder(PREFIX))
    for root in (site.strict, site.lenient):
        _write(root / CONTROL, CONTROL_TEXT)
    _fill(site.base)
    for root in (site.strict, site.lenient):
        (root / "odd" / "socket").unlink()  # no real root has one, and status 500 is fair for it
    for path in (site.base, *site.base.rglob("*")):
        if not path.is_symlink() and path.name != LOCK:
            path.chmod(0o755 if path.is_dir() else 0o644)
    return site


@functools.cache
def system_markers() -> tuple[bytes, ...]:
    """Return the first 16 bytes of `/etc/passwd` as a marker, if the file is readable."""
    markers = []
    for name in SYSTEM_FILES[:1]:
        with contextlib.suppress(OSError):
            markers.append(pathlib.Path(name).read_bytes()[:16])
    return tuple(marker for marker in markers if len(marker) == 16)


def shown_body(body: bytes) -> bytes:
    """Return a response's body for a crash report, which must not repeat a leaked system file."""
    is_leak = any(marker in body for marker in system_markers())
    return b"(the content of a system file)" if is_leak else body


def _fill(base: pathlib.Path) -> None:
    for name, marker in MARKERS.items():
        _write(base / name, marker * 40)
    for folder in ("", "secret", "www_private", "pub_private", "beyond"):
        _write(base / folder / WITNESS, WITNESS_TEXT)
    for name in ("note.txt", "index.html", "packed"):
        _write(base / "linked" / name, b"allowed behind a link\n")
    _fill_root(base / "www", out="beyond", sibling="www_private")
    _fill_root(base / "pub", out="linked", sibling="linked")
    for host in HOSTS[:-1]:
        _fill_host(base / "sites" / host, host)
    _fill_host(base / "elsewhere" / "c", HOSTS[-1])
    (base / "sites" / HOSTS[-1]).symlink_to("../elsewhere/c")
    _stamp(base)


def _fill_root(root: pathlib.Path, **folders: str) -> None:
    for name, content in ORDINARY.items():
        _write(root / name, content)
    _write(root / "style.css.gz", gzip.compress(ORDINARY["style.css"], mtime=0))
    (root / "odd").mkdir()
    for name in ("archive.gz", "archive.br", "LICENSE", "LICENSE.gz", "LICENSE.br"):
        _write(root / "odd" / name, b"odd\n")
    for name, target in LINKS.items():
        (root / name).symlink_to(target.format(**folders))
    if (root / "upper.txt").exists():
        raise MissingError(
            "target path needs a file system that distinguishes case: set TMPDIR to a folder on one"
        )
    # The path of a socket may have only about 100 bytes.
    with contextlib.chdir(root / "odd"), socket.socket(socket.AF_UNIX) as listener:
        listener.bind("socket")
        with contextlib.suppress(OSError):  # macOS accepts only names in UTF-8
            pathlib.Path(os.fsdecode(b"bytes\xff.txt")).write_bytes(b"odd\n")


def _fill_host(root: pathlib.Path, host: str) -> None:
    marker = b"~H%c~" % host.encode()[0]
    _write(root / "who.txt", marker * 20)
    _write(root / "index.php", b"<?php index of " + host.encode())
    (root / "neighbour.txt").symlink_to("/".join(("..", "..", "secret.txt")))
    (root / "neighbour.php").symlink_to("/".join(("..", "b.example", "index.php")))


def _write(path: pathlib.Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def _stamp(base: pathlib.Path) -> None:
    for folder, folders, files in os.walk(os.fsencode(base), topdown=False):
        for name in (*files, *folders, b"."):
            # The names are bytes, which pathlib does not accept.
            location = os.path.join(folder, name)  # noqa: PTH118 - see above
            os.utime(location, (STAMP_S, STAMP_S), follow_symlinks=False)
