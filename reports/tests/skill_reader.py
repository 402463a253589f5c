"""A coding agent that installs the skill in a project, and runs its commands in order."""

import re
import shlex
import subprocess

from fuzzfarm.harness.tests.farm import LIMIT_S, Farm
from fuzzfarm.reports.workflows import skill


def sections(text):
    """Return the text below each heading of the skill."""
    parts = re.split(r"(?m)^## (.+)\n", text)
    return dict(zip(parts[1::2], parts[2::2], strict=True))


class Agent:
    """A reader of some sections of the skill. `names` has the values of its placeholders."""

    def __init__(self, project, *headings):
        self.project, self.farm = project, Farm(project / ".fuzz", project)
        assert self.farm.fuzz("init", "--skill").code == 0
        whole = (project / skill.FOLDER / skill.NAME / "SKILL.md").read_text()
        self.text = "".join(sections(whole)[heading] for heading in headings)
        self.commands = re.findall(r"(?m)^(?:fuzz|triage) .+", self.text)
        self.settings = "".join(re.findall(r"(?s)```toml\n(.*?)```", self.text))
        self.names = {
            "--seconds 30": "--executions 300 --jobs 1",
            "triage verify": "triage verify --executions 300 --times 2",
        }

    def run_next(self, code=0, crash=""):
        return self.run(self.commands.pop(0), code, crash)

    def run(self, command, code=0, crash=""):
        for name, value in {**self.names, "CRASH-ID": crash}.items():
            command = command.replace(name, value)
        command, *rest = re.split(r"(?= [>|] )", command)
        program, *arguments = shlex.split(command)
        child = self.farm.launch(*arguments, room="harness" if program == "fuzz" else program)
        output, errors = child.communicate(timeout=LIMIT_S)
        assert child.returncode == code, (command, output, errors)
        if rest:
            self.shell(f"cat {rest[0]}", output)
        return output

    def shell(self, command, given="", code=0):
        done = subprocess.run(
            command, shell=True, input=given, text=True, cwd=self.project, check=False
        )
        assert done.returncode == code

    def edit(self, name, old, new):
        file = self.project / name
        assert old in file.read_text()
        file.write_text(file.read_text().replace(old, new))
