"""A run of the action that cannot store its corpus."""

from fuzzfarm.harness.home import open_home
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.step import keep


def test_a_corpus_that_cannot_be_kept_is_no_success(tmp_path) -> None:
    (tmp_path / "file").write_text("no folder", encoding="utf-8")
    for place, is_kept in (("cache", True), (str(tmp_path / "file" / "corpus"), False)):
        inputs = ActionInputs((), "hunt", None, place, "all", tmp_path)
        assert (keep(inputs, open_home(inputs.home)) == 0) == is_kept, place
        assert (inputs.kept / "crashes").is_dir()
