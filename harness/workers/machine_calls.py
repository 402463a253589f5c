"""Records the calls of a state machine's test case in a replay, and plays stored ones."""

from __future__ import annotations

import pathlib
from collections.abc import Sequence

from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol import case_log
from fuzzfarm.harness.workers.protocol.case_log import EntryKind
from fuzzfarm.targets.toolkit import caveats, notes, same_failure, stored_calls
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.stored_calls import Player, UnfitCallError


def _player(loaded: Loaded) -> Player | None:
    reference = getattr(loaded.check, "player", "")
    return load(reference) if reference else None


def requested() -> Sequence[str]:
    """Return the stored calls that the running execution has to make instead of its choices."""
    request = case_log.request()
    return request.meaning.calls if request and request.meaning else ()


def play(loaded: Loaded, lines: Sequence[str]) -> None:
    """Make stored calls, and raise their failure."""
    case_log.add((EntryKind.TEST, ""))
    player = _player(loaded)
    try:
        if player is None:
            raise UnfitCallError(lines[0])
        with notes.copied_to(lambda line: case_log.add((EntryKind.LINE, line))):
            player.play(loaded.adapter, [*map(stored_calls.parsed, lines)])
    except UnfitCallError as error:
        caveats.not_run(str(error))


def store(loaded: Loaded, log: object, error: BaseException | None, folder: pathlib.Path) -> None:
    """Record the calls in a machine's log, unless they do not show its failure by themselves."""
    player = _player(loaded)
    calls = player.calls_in(loaded.adapter, log) if player else ()
    if player is None or not calls:
        return
    if error is not None and same_failure.can_repeat(error):
        again = same_failure.error_of(player.play, loaded.adapter, calls)
        if not same_failure.is_same(again, error):
            return
    case_log.add_calls(folder, [*map(str, calls)])
