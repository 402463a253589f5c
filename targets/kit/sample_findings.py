"""Explains the failure of a sample, which has kept a target's checks from running."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.kit import transcripts, writing
from fuzzfarm.targets.kit.broken_sample import BrokenSubject
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.calls import Ending, ProcessEndedError
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.outcomes import of_value
from fuzzfarm.targets.toolkit.owed import Avoids
from fuzzfarm.targets.toolkit.references import load


def assess(_failed: FailedCase) -> Assessment:
    """Return the assessment of every sample, which is the plainest valid input."""
    return Assessment()


def explain(failed: FailedCase) -> Explanation | None:
    """Return the calls of the sample."""
    subject: BrokenSubject = failed.subject
    broken = subject.error
    code = subject.error.code
    if not isinstance(code, Code):
        return _of_import(broken)
    recorded = _of_calls(code, broken)
    explainer: Explainer | None = load(subject.explainer) if subject.explainer else None
    explain_sample = explainer.explain_sample if explainer else None
    if explain_sample is None or isinstance(broken.failure, ProcessEndedError):
        return recorded
    if broken.calls and broken.calls[-1].ending is Ending.RESULT:
        # These targets try several samples, so the recorded answer may be a right one.
        recorded = dataclasses.replace(recorded, script=None)
    explanation = explain_sample(code, broken)
    if explanation is None:
        return recorded
    return dataclasses.replace(explanation, alternative=explanation.alternative or recorded)


def _of_calls(code: Code, broken: BrokenSampleError) -> Explanation:
    function = f"{code.name.module}.{code.name.qualname}"
    expected = f"that the code provides {broken.trait}, as before" if broken.trait else "an answer"
    if code.contract.shape and not broken.trait:
        expected = f'an answer with the signature "{code.contract.shape}", as before'
    return Explanation(function=function, expected=expected, script=_script(code, broken))


def _of_import(broken: BrokenSampleError) -> Explanation:
    statement = f"importlib.import_module({literal(broken.module)})"
    script = scripts.Setting(["import importlib"]).script([statement], [statement])
    return Explanation(function=broken.module, expected="a successful import", script=script)


def _script(code: Code, broken: BrokenSampleError) -> scripts.Script | None:
    """Return the recorded calls. Only the target knows a right answer, so any other one passes."""
    written = [*transcripts.written(code, broken.calls)]
    if not written:
        return None
    *earlier, call = written[-1].code
    imports = [line for line in earlier if line.startswith(("import ", "from "))]
    others = [line for line in earlier if line not in imports]
    setting = scripts.Setting(imports, others)
    last = broken.calls[-1]
    if isinstance(broken.failure, ProcessEndedError):  # running the calls would end this process
        script = setting.script([call], [call])
        session = [*script.session[:-1], scripts.Step(call, f"({broken.failure})")]
        return dataclasses.replace(script, session=session, is_recorded=True)
    if last.ending is not Ending.RESULT:
        return setting.script([call], [call])
    return writing.script(setting, f"repr({call})", Avoids(of_value(last.value)), shown=[call])


EXPLAINER: Final = Explainer(assess, explain)
