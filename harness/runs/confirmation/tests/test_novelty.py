"""A return is news until a run has reported it, in whichever state directory."""

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.cause_groups.tests.test_grouping import raised
from fuzzfarm.harness.crashes.crash import Trial, merge, tried
from fuzzfarm.harness.runs.confirmation.novelty import has_returned, record_returns
from fuzzfarm.harness.support.home import open_home


def test_only_a_further_fix_makes_a_reported_return_news_again(tmp_path):
    home = open_home(tmp_path)
    fixed = tried(raised("KeyError", 1), Trial("2.0", 2.0, 0, 3))
    unreported = tried(fixed, Trial("3.0", 3.0, 3, 3))
    assert has_returned(store.absorb(home, unreported)[0])

    record_returns(home, [unreported.id])
    reported = store.load(home, unreported.id)
    assert merge(unreported, reported).reported_return == reported.reported_return
    assert not has_returned(reported)
    assert has_returned(reported, counts_reported=True)
    assert not has_returned(tried(reported, Trial("2.0", 4.0, 0, 3)))  # the earlier fix
    assert has_returned(tried(tried(reported, Trial("4.0", 4.0, 0, 3)), Trial("5.0", 5.0, 3, 3)))
