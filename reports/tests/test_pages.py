"""The HTML page in a real browser: ordinary, hostile, damaged and large state, and live mode."""

import dataclasses
import http.client
import os
import random
import re
import shutil

import pytest
from selenium_axe_python import Axe

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.failures.failure import from_exception
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.reports.cli import reports
from fuzzfarm.reports.tests import homes
from fuzzfarm.reports.tests.browser import PROGRAMS, Browser
from fuzzfarm.reports.tests.player import ROOT
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.toolkit import notes
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.process import free_port

HOSTILE = (
    '</script></pre><img src=x onerror="hit=1"><script>hit=1</script>\u202e https://a.example '
)
CLUSTER = "Failing test case:\n# at 1.5 s: b\nstate.kill(one=4)\nstate.heal()\n\nTraceback"


@pytest.fixture(scope="module")
def browser():
    if not all(map(shutil.which, PROGRAMS)) and os.environ.get("FUZZ_REQUIRE") != "all":
        pytest.skip("the program chromium or chromedriver is missing")
    with Browser() as made:
        yield made


@pytest.fixture
def home(tmp_path):
    return open_home(tmp_path / "home")


def built(home, *options):
    file = home.root.with_name("page.html")
    words = ["build", "--format", "html", "--home", str(home.root), "--output", str(file)]
    assert exit_status.run(reports, [*words, *options]) == 0
    return file


@pytest.fixture(scope="module")
def usual(tmp_path_factory):
    """Return a page's address, and the IDs of its crashes, oldest first."""
    home = open_home(tmp_path_factory.mktemp("usual") / "home")
    crashes = [homes.crash(home, number) for number in range(30)]
    crashes.append(homes.crash(home, 30, text=CLUSTER, check="gossip:machine"))
    crashes.append(homes.crash(home, 31, data=b'{"send": "GET a"}\n{"close": "", "connection": 2}'))
    homes.run(home, 0, points=10)
    homes.run(home, 2, points=15)
    homes.measurement(home)
    homes.replayed(home, crashes[0], homes.BEGIN_S + 3 * 86400, "2.0", fails=False)
    homes.run(home, 3, fixed=(crashes[0].id,))
    return built(home).as_uri(), [crash.id for crash in crashes]


@pytest.mark.integration
def test_bugs_are_sorted_and_filtered(browser, usual):
    address, ids = usual
    browser.open(address)
    assert browser.ids() == ids[::-1][:25]
    browser.one("#more").click()
    browser.one("[data-sort=size]").send_keys("\n")
    assert browser.ids() == ids
    browser.one("#target [value=gossip]").click()
    assert browser.ids() == [ids[30]]
    browser.one("#target option").click()
    browser.one("#words").send_keys("CART.py read_17")
    assert browser.ids() == [ids[17]]


@pytest.mark.integration
def test_a_link_unfolds_its_crash_and_its_command_is_copied(browser, usual):
    address, ids = usual
    browser.open(f"{address}#{ids[0][:13]}")
    assert browser.one(f"#{ids[0]} mark").text == "self.rows_0[at]"
    assert f"triage keep {ids[0]}" in browser.one(".fold").text
    browser.switch_to.active_element.send_keys("\n")
    browser.until("!document.querySelector('.fold')")
    browser.one(".copy").click()
    browser.one("#words").send_keys("\ue009v")  # Ctrl-V
    assert browser.until("document.getElementById('words').value").startswith(
        f"fuzz replay {ids[-1]}"
    )


@pytest.mark.parametrize(
    ("width", "scheme"), [pytest.param(1280, "light", marks=pytest.mark.nightly), (390, "dark")]
)
@pytest.mark.integration
def test_all_parts_fit_and_are_accessible(browser, usual, width, scheme):
    address, ids = usual
    browser.open(f"{address}#{ids[30]}", width, scheme)
    browser.one(f"#{ids[31]} .title").click()
    assert "closes the connection" in browser.one(".sequence").text
    assert "1.5 ● kill(one=4)" in browser.one(".lanes").text
    browser.one("#coverage summary").click()
    assert 'if magic == b"RIFF":' in browser.one("#coverage details").text
    assert "50 ms early and 200 ms late" in browser.one("#suites").get_property("textContent")
    assert browser.one("#history tbody td:last-child a").get_property("hash") == f"#{ids[0]}"
    assert browser.value("document.querySelectorAll('svg').length") == 7
    assert browser.value("document.documentElement.scrollWidth") <= width
    axe = Axe(browser)
    axe.inject()
    assert [(it["id"], it["nodes"][0]["html"]) for it in axe.run()["violations"]] == []
    is_dark = "getComputedStyle(document.body).backgroundColor == 'rgb(16, 19, 24)'"
    assert browser.value(is_dark) == (scheme == "dark")
    browser.one("#dark").click()
    assert browser.value(is_dark) != (scheme == "dark")


@pytest.mark.integration
def test_a_violation_explains_itself(browser, home):
    """The page shows the wording, the notes, both compared values and the location."""
    wording, sent = "resp: the reply has the wrong value", f"sent: {HOSTILE[:40]!r}"
    try:
        raise Violation(wording, key="old", expected="e" * 390, actual="a" * 390)
    except Violation as error:
        failure = from_exception(error)
    failure = dataclasses.replace(failure, text=f"{notes.HEADING}\n  {sent}\n\n{failure.text}")
    fields = ("resp", "parse", "own", "shop", "1.0", failure, ("shop",), b"\1", "run-000")
    crash, *_ = store.record(home, store.Occurrence(*fields, homes.BEGIN_S))
    browser.open(f"{built(home).as_uri()}#{crash.id}", 390)
    assert browser.one(".title b").text == wording
    _, requirement, *values, location = browser.one(".report").text.splitlines()[:7]
    assert requirement.endswith(discover().found["resp"].target.checks["parse"].summary)
    assert values == [
        sent,
        f"violation: {wording}",
        f"  expected: {'e' * 390!r}",
        f"  actual:   {'a' * 390!r}",
    ]
    assert location.endswith("in test_a_violation_explains_itself")
    assert browser.value("document.documentElement.scrollWidth") <= 390


@pytest.mark.integration
def test_text_from_subjects_stays_text(browser, home):
    long = HOSTILE + "\ud800" + "x" * (1 << 20)
    crash = homes.crash(home, 1, long, HOSTILE.encode(), f"Failing test case:\n{long}\n\nx")
    homes.run(home, 0, job=f"{HOSTILE}:{long}", note=long)
    homes.measurement(home, long, long)
    file = built(home)
    browser.open(f"{file.as_uri()}#{crash.id}", 390)
    assert file.stat().st_size < 100_000
    assert "<script>hit=1</script>\\u202e" in browser.one(".fold").text
    assert "\u202e" not in browser.page_source
    foreign = 'img, main script, a:not([href^="#"])'
    assert not browser.value(f"window.hit || document.querySelector('{foreign}')")
    assert browser.value("document.documentElement.scrollWidth") <= 390


def test_damage_is_reported_with_the_rest(home):
    broken, whole = (homes.crash(home, number) for number in (1, 2))
    (home.crash(broken.id) / "crash.json").write_text("{")
    journal = homes.run(home, 0)
    journal.write_text(journal.read_text().replace("0.4", "NaN")[:-20])
    (home.run("other") / "events.jsonl").mkdir(parents=True)
    page = built(home).read_text()
    for expected in (
        f"{broken.id} cannot be read",
        "truncated",
        "is nan",
        "not a regular file",
        whole.id,
    ):
        assert expected in page


def test_coverage_is_shown_with_its_time_or_with_the_command_that_measures_it(home):
    assert "Coverage has not been measured. Run <code>fuzz coverage" in built(home).read_text()
    homes.measurement(home)
    (home.coverage / "blockers-0.json").write_text("[")
    page = built(home).read_text()
    for text in ("Measured at 2026-09-21", "never true", "shop.checkout", "38 more are listed"):
        assert text in page
    assert "blockers-0.json cannot be read: it is damaged" in page


def test_a_public_page_omits_the_blockers_of_sensitive_crashes(home):
    secret, plain = homes.crash(home, 1, check="functions:rows"), homes.crash(home, 2)
    homes.measurement(home, "functions", "if private:", (secret.id,))
    homes.measurement(home, "resp", "if public:", (plain.id,))
    assert "if private:" in built(home).read_text()
    page = built(home, "--public").read_text()
    assert ("if public:" in page, "if private:" in page, secret.id in page) == (True, False, False)


@pytest.mark.integration
def test_the_same_files_give_the_same_bytes(home, tmp_path):
    secret, plain = homes.crash(home, 1, check="functions:rows"), homes.crash(home, 2)
    homes.run(home, 0)
    copy = Farm(shutil.copytree(home.root, tmp_path / "copy", copy_function=shutil.copy), tmp_path)
    page, _ = copy.start("build", "--format", "html", "--public", room="reports").communicate()
    assert page == built(home, "--public").read_text()
    assert (plain.id in page, secret.id in page) == (True, False)


@pytest.mark.nightly
def test_incompressible_data_is_truncated_with_a_note(browser, home):
    noise = random.Random(1)
    steps = (noise.randbytes(4000).hex("\n", 200) for _ in range(300))
    texts = (f"Failing test case:\n{lines}\n\nx" for lines in steps)
    first, *_ = (homes.crash(home, number, text=text) for number, text in enumerate(texts))
    file = built(home)
    assert 1_300_000 < file.stat().st_size < 1_500_000
    browser.open(f"{file.as_uri()}#{first.id}")
    assert f"triage show {first.id}" in browser.one(f"#{first.id}").text


def ask(port, method="GET", path="/", **headers):
    connection = http.client.HTTPConnection("127.0.0.1", port)
    connection.request(method, path, headers=headers)
    with connection.getresponse() as response:
        return response.status, response.read().decode()


@pytest.mark.integration
def test_the_page_is_served_live(browser, home, tmp_path):
    metrics = free_port()
    homes.run(home, 0)
    words = ("serve", "--port", "0", "--metrics-port", str(metrics))
    with Farm(home.root, tmp_path).start(*words, room="reports") as server:
        try:
            address = server.stdout.readline().strip()
            browser.open(address)
            assert "row 5" in browser.one(f"#{homes.crash(home, 5).id}").text
            port = int(address.strip("/").rpartition(":")[2])
            refused = ask(port, Host="a.example"), ask(port, "POST"), ask(port, path="/../x")
            assert [status for status, _ in refused] == [403, 501, 404]
            assert f'fuzzfarm_executions_total{{check="{homes.JOB}"}} 1980' in ask(metrics)[1]
            guide = (ROOT / "docs/guides/read-reports.md").read_text("utf-8")
            served = re.findall(r"(?m)^fuzzfarm_\w+", ask(metrics)[1])
            assert set(served) == set(re.findall(r"fuzzfarm_\w+", guide))
            taken = Farm(home.root, tmp_path).fuzz("run", "resp", "--metrics-port", str(metrics))
            assert (taken.code, "already in use" in taken.line) == (2, True)
        finally:
            server.kill()
