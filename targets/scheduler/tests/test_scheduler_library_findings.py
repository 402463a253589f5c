"""A failure of a cron library is shown as calls, and its test gives the verdict of the check."""

import datetime
import zoneinfo

import pytest

from fuzzfarm.targets.scheduler import TARGET
from fuzzfarm.targets.scheduler.inputs.description_options import Wording
from fuzzfarm.targets.scheduler.interface import Options, Question
from fuzzfarm.targets.tests import findings
from fuzzfarm.targets.toolkit.references import load

NOON = datetime.datetime(2024, 1, 1, 12, 0, 30)
BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")
BUSY = "0,15,45 8-18 * 1,2,3 *"
MINUTE = datetime.timedelta(minutes=1)
CRONSIM_NEXT = "cronsim.CronSim.__next__"
FIRE_TIME = "apscheduler.triggers.cron.CronTrigger.get_next_fire_time"
DESCRIPTION = "cron_descriptor.ExpressionDescriptor.get_description"


def late(call):
    return lambda *arguments, **keywords: call(*arguments, **keywords) + MINUTE


def raising(_call):
    return lambda *_arguments, **_keywords: 1 // 0


def naive_only(call):
    return lambda self, text, start: 1 // 0 if start.tzinfo else call(self, text, start)


def negated(call):
    return staticmethod(lambda *arguments, **keywords: not call(*arguments, **keywords))


def lenient(call):
    return lambda self, _text, *arguments: call(self, "* * * * *", *arguments)


def replacing(old, new):
    return lambda call: lambda *arguments: call(*arguments).replace(old, new)


def inject(patching, method, fault):
    module, owner, name = method.rsplit(".", 2)
    kind = load(f"{module}:{owner}")
    patching.setattr(kind, name, fault(getattr(kind, name)))


def found_in(library, check, case):
    subject = load(TARGET.subjects[library].adapter)()
    run = load(TARGET.checks[check].check)
    return findings.demonstrated("scheduler", check, b"", subject, lambda: run(case, subject), [])


def in_zone(library):
    return Question(BUSY, NOON.replace(tzinfo=BERLIN), 3, Options(zones=library))


BUGS = [
    ("cronsim", "next", Question(BUSY, NOON, 4), CRONSIM_NEXT, late),
    ("cronsim", "prev", in_zone("zoneinfo"), CRONSIM_NEXT, late),
    ("cronsim", "next", Question(BUSY, NOON, 4), CRONSIM_NEXT, raising),
    ("cronsim", "parse", ("61 * * * *", Options()), "cronsim.CronSim.__init__", lenient),
    ("cronsim", "next", Question("61 * * * *", NOON), "cronsim.CronSim.__init__", raising),
    ("cronsim", "describe", (BUSY, Wording()), "cronsim.CronSim.explain", replacing(" ", "  ")),
    ("croniter", "next", in_zone("pytz"), "croniter.croniter.get_next", late),
    ("croniter", "prev", in_zone("dateutil"), "croniter.croniter.get_prev", late),
    ("croniter", "match", Question(BUSY, NOON), "croniter.croniter.match", negated),
    ("apscheduler", "next", Question(BUSY, NOON, 2), FIRE_TIME, late),
    ("apscheduler", "next", in_zone("pytz"), FIRE_TIME, late),
    ("cron-descriptor", "describe", (BUSY, Wording()), DESCRIPTION, replacing("March", "")),
    ("cron-descriptor", "describe", (BUSY, Wording(part="HOURS")), DESCRIPTION, raising),
]


@pytest.mark.parametrize(("library", "check", "case", "method", "fault"), BUGS)
def test_the_test_fails_on_the_bug_and_on_an_accident_but_not_on_the_fix(
    request, library, check, case, method, fault
):
    pytest.importorskip(method.partition(".")[0])
    with pytest.MonkeyPatch.context() as patching:
        inject(patching, method, fault)
        found = found_in(library, check, case)
        assert found.test is not None, found
        source = findings.source_of(found)
        assert not findings.passes(source, request), source
    assert "fuzzfarm" not in source
    assert len(source.splitlines()) <= 14, source
    assert findings.passes(source, request), source
    with pytest.MonkeyPatch.context() as patching:
        inject(patching, method, raising)
        assert not findings.passes(source, request), source


def test_a_finding_has_only_the_fields_and_calls_that_it_needs(monkeypatch):
    pytest.importorskip("cronsim")
    inject(monkeypatch, CRONSIM_NEXT, late)
    found = found_in("cronsim", "next", Question(BUSY, NOON.replace(tzinfo=BERLIN), 9))
    assert [step.code for step in found.session[-3:]] == [
        "start = datetime.datetime(2024, 1, 1, 12, 0)",
        'times = CronSim("0 * * * *", start)',
        "str(next(times, None))",
    ]
    assert found.session[-1].outcome == "'2024-01-01 13:01:00'"
    assert found.expected == "'2024-01-01 13:00:00'"
    assert not found.given


def test_each_time_that_the_check_accepts_in_a_gap_is_expected(monkeypatch):
    pytest.importorskip("apscheduler")
    eve = datetime.datetime(2024, 3, 30, 12, tzinfo=BERLIN)
    in_gap = datetime.datetime(2024, 3, 31, 2, 30, tzinfo=BERLIN)
    inject(monkeypatch, FIRE_TIME, lambda _call: lambda *_arguments: in_gap)
    found = found_in("apscheduler", "next", Question("30 2 * * *", eve))
    for right in ("2024-03-31 03:00:00+02:00", "2024-03-31 03:30:00+02:00"):
        assert right in found.test.body
    assert "2024-03-31 02:30" not in found.test.body


@pytest.mark.parametrize(("text", "input_class"), [(BUSY, "valid"), ("61 * * * *", "malformed")])
def test_an_accident_has_the_class_of_its_expression(monkeypatch, text, input_class):
    pytest.importorskip("cronsim")
    inject(monkeypatch, "cronsim.CronSim.__init__", raising)
    assert found_in("cronsim", "parse", (text, Options())).input_class == input_class


def test_a_reduced_start_exists_in_its_zone(monkeypatch):
    pytest.importorskip("cronsim")
    inject(monkeypatch, "cronsim.CronSim.__init__", naive_only)
    zone = zoneinfo.ZoneInfo("America/St_Johns")  # its clock went from 00:01 to 01:01
    start = datetime.datetime(2010, 3, 14, 1, 30, tzinfo=zone)
    found = found_in("cronsim", "next", Question("* * * * *", start))
    assert "2010, 3, 14, 1, 30, tzinfo" in found.test.body


def test_a_violation_within_a_search_is_explained_without_calls(monkeypatch):
    pytest.importorskip("croniter")
    inject(monkeypatch, "croniter.croniter.get_current", lambda _call: lambda *_arguments: None)
    found = found_in("croniter", "next", Question(BUSY, NOON, 3, Options(route="turn")))
    assert found.summary.startswith("next: get_current differs")
    assert found.test is None
