"""Virtual time stands still while any of the subject's threads has something to do."""

import math

from fuzzfarm.targets.toolkit.world import thread_timers


def test_a_thread_that_wakes_another_and_falls_asleep_meanwhile_does_not_hide_it():
    timers = thread_timers.ThreadTimers(clock=None)
    child = thread_timers._Adopted()

    class Interrupted:
        """A wait that the child ends just after it was seen, as after a switch of threads."""

        has_ended = False

        @property
        def is_over(self):
            had_ended, self.has_ended = self.has_ended, True
            child.sleep = thread_timers.Sleep(math.inf)
            return had_ended

    timers._threads = {"parent": thread_timers._Adopted(Interrupted()), "child": child}

    assert not timers._are_asleep()


def test_threads_that_all_wait_are_asleep():
    timers = thread_timers.ThreadTimers(clock=None)
    timers._threads = {name: thread_timers._Adopted(thread_timers.Sleep(1.0)) for name in "ab"}

    assert timers._are_asleep()
