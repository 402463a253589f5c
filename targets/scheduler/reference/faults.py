"""The bugs that can be injected into the reference scheduler, by name."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import faults_of

FAULTS: Final = faults_of(
    expressions={
        "days-both": "a day must match both restricted day fields, not either",
        "weekday-seven": "7 is rejected as a weekday",
        "step-from-lowest": "the step of `5/15` counts from the lowest value",
        "step-leaves-range": "the step of `1-9/4` continues past 9",
        "keeps-seconds": "the next match keeps the seconds of the start time",
        "skips-january": "the month after December is February",
    },
    due={
        "searches-on": "the search for an impossible date overflows the calendar",
        "start-counts": "the start time is returned as the next match",
        "slots-pile-up": "each missed run fires separately",
        "next-from-slot": "the next run counts from the missed time, not from now",
        "forgets-pause": "a paused job runs again after a restart",
        "restart-skips": "a restart recomputes next runs and drops pending ones",
        "due-is-late": "a job does not fire in the exact second it is due",
        "fires-unsaved": "a job fires before its run is saved",
    },
    concurrent={
        "unlocked": "two threads change the jobs without a lock",
        "removed-returns": "a tick restores a job that was removed concurrently",
    },
)
