"""Prints what `triage file` has done, or would do."""

from __future__ import annotations

import collections
import dataclasses
import json
from collections.abc import Callable

import click

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support import json_errors
from fuzzfarm.triage.github import body
from fuzzfarm.triage.github.lines import Done
from fuzzfarm.triage.text import safe


class FilingOutput:
    """The output: a line for each action or one JSON object on stdout, and a summary on stderr."""

    def __init__(
        self, repo: str, hide: Callable[[str], str], *, yes: bool, show: bool, as_json: bool
    ) -> None:
        """The flags are the options of the same names."""
        self._repo = repo
        self._yes, self._show, self._as_json = yes, show, as_json
        self._hide = hide
        self._done: list[Done] = []

    @property
    def failed(self) -> bool:
        """Whether an action failed."""
        return any(done.what == "fail" for done in self._done)

    def add(self, done: Done) -> None:
        """Record an action, and print its line unless the output is JSON."""
        self._done.append(done)
        if not self._as_json:
            number = f"#{done.number}" if done.number else ""
            more = f"and {counted(len(done.others), 'more crash', 'es')}" if done.others else ""
            rest = "  ".join(filter(None, (more, number, safe(done.why), safe(done.url))))
            click.echo(self._hide(f"{done.what:<8}  {done.crash.id}  {rest}"))
            if done.draft is not None:
                click.echo(f"{done.draft.as_text()}\n")

    def end(self, is_complete: bool) -> None:
        """Print the JSON and the summary. Omit the summary if an error came before any action."""
        counts = collections.Counter(done.what for done in self._done)
        if self._as_json:
            actions = [
                {
                    "action": "join" if position and done.what == "create" else done.what,
                    "crash": crash.id,
                    "group": done.crash.id,
                    "title": body.title(crash) if isinstance(crash, Crash) else crash.title,
                    "issue": done.number,
                    "url": done.url or None,
                    "why": done.why,
                    "content": dataclasses.asdict(done.draft)
                    if done.draft and not position
                    else None,
                }
                for done in self._done
                for position, crash in enumerate((done.crash, *done.others))
            ]
            record = {"repo": self._repo, "done": self._yes, "actions": actions}
            text = self._hide(json.dumps(record, indent=1))
            if is_complete:
                click.echo(text)
            else:
                json_errors.include(json.loads(text))
        if not is_complete and not counts:
            return
        summary = ", ".join(f"{count} {what}" for what, count in counts.items()) or "nothing to do"
        dry = ""
        if not self._yes:
            how = "use --yes instead of --show" if self._show else "add --yes"
            dry = f"dry run, nothing was changed ({how} to apply): "
        if dry and not self._show and counts.keys() - {"skip", "postpone", "private"}:
            click.echo("add --show to see the text that would be sent", err=True)
        click.echo(f"{dry}{summary}", err=True)
        if later := [done for done in self._done if done.postponed_by]:
            names = ", ".join(done.crash.id for done in later[:8])
            more = f" and {len(later) - 8:,} more" if len(later) > 8 else ""
            click.echo(f"postponed because of {later[0].postponed_by}: {names}{more}", err=True)
