"""`fuzz record`: saves the traffic between a real client and a server as seeds for `wire`."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import TYPE_CHECKING

import click

from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support import signals
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import require_linux

if TYPE_CHECKING:
    from fuzzfarm.targets.frontends.wire.recording.saving import Saved
    from fuzzfarm.targets.frontends.wire.recording.session import Session


@click.command("record")
@click.argument("name")
@click.argument("client", nargs=-1, required=True, metavar="-- CLIENT...")
@click.option(
    "--port",
    type=click.IntRange(1, 65535),
    metavar="PORT",
    help="Let the proxy listen on PORT, for a client with a fixed port. The default is a free one.",
)
def command(name: str, client: tuple[str, ...], port: int | None) -> int:
    """Record a client's traffic as seeds for `fuzz run wire@NAME`.

    \b
    Examples:
      fuzz record mine -- python client.py {port}   # record a script
      fuzz record mine -- pytest tests/integration  # record tests that read FUZZ_PORT

    NAME is a server in pyproject.toml. The command CLIENT runs once, and must connect to a proxy on
    127.0.0.1. It finds the proxy through the placeholders {host}, {port} and {address} in its
    arguments, or through the variables FUZZ_HOST, FUZZ_PORT and FUZZ_ADDRESS.
    """
    require_linux("fuzz record")
    from fuzzfarm.targets.frontends.wire import describing
    from fuzzfarm.targets.frontends.wire.recording import saving, session
    from fuzzfarm.targets.toolkit.servers.launcher import open_server

    entry = describing.entry_named(name)
    password, folder = entry.secret().encode(), describing.seeds_folder(entry)
    signals.hold()  # Ctrl-C ends the client, and the traffic so far is still saved
    done = session.Session(open_server(entry), signals.received)
    code = done.run(client, port or 0)
    recording = done.recording
    saved = saving.save(recording.seeds, folder, password)
    for line in _warnings(done, saved, code):
        click.echo(line, err=True)
    if recording.seeds:
        known = f" ({saved.known} more were there already)" if saved.known else ""
        click.echo(
            f"recorded {counted(recording.messages, 'message')} "
            f"on {counted(recording.connections, 'connection')}, "
            f"and saved {counted(saved.new, 'seed')} in {os.path.relpath(folder)}{known}; "
            f"next: fuzz run {describing.selection_of(entry)}"
        )
    if signals.received():
        return signals.INTERRUPTED
    if not recording.seeds:
        raise MissingError(f"nothing was recorded: {_why_nothing(done, code)}")
    return 1 if code or done.failures else 0


def _why_nothing(done: Session, code: int) -> str:
    if done.proxy.refused:
        return "the server did not accept the client's connections: check its log"
    if done.recording.connections:
        return "the client connected but sent nothing: run a client that sends requests"
    ended = f"exited with code {code} and " if code else ""
    return (
        f"the client {ended}never connected to the proxy: pass it {{port}} or {{address}}, let it "
        "read FUZZ_PORT, or name its fixed port with --port"
    )


def _warnings(done: Session, saved: Saved, code: int) -> Iterator[str]:
    from fuzzfarm.targets.frontends.wire.recording import transcripts

    recording = done.recording
    if code and recording.seeds and not signals.received():
        yield f"the client exited with code {code}: its traffic is saved, but may be incomplete"
    for failure in dict.fromkeys(done.failures) if not signals.received() else ():
        yield f"while the client ran, {failure}"
    if any(seed[0].data.startswith(b"\x16\x03") for seed in recording.seeds):
        yield "the traffic is encrypted with TLS and cannot be replayed: turn TLS off for fuzzing"
    if recording.truncated:
        limit = transcripts.MOST_MESSAGE_BYTES
        yield f"{recording.truncated} seeds have a message that was cut off at {limit:,} bytes"
    if recording.dropped:
        limit = transcripts.MOST_SEEDS
        yield f"{recording.dropped:,} sequences were left out, because {limit} seeds are the limit"
    if saved.has_password:
        yield "the password is saved as {password}, which a run replaces when it sends a message"
    for variable in sorted(saved.masked):
        yield f"the value of {variable} is overwritten with asterisks in the seeds"
