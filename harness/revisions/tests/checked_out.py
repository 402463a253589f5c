"""A repository whose working tree differs from its last commit, and that commit's checkout."""

import contextlib
import json
import subprocess

from fuzzfarm.harness.jobs.dependencies.revision import revision_of
from fuzzfarm.harness.revisions import revision_builds
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.farm import git


def write(folder, files):
    """Write files below a folder. A dictionary is written as JSON."""
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content if isinstance(content, str) else json.dumps(content))


def commit(tree):
    """Commit all files of a folder, which becomes a repository if it is none yet."""
    git(tree, "init", "--initial-branch", "main")
    git(tree, "add", "--all")
    git(tree, "commit", "--message", "a change")


def run(folder, *command):
    """Run a command that must succeed, and return its output."""
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.strip()


@contextlib.contextmanager
def base_of(tree, packages, project="", name="base"):
    """Yield the project's folder in a checkout of the last commit that has its dependencies."""
    checkout = tree.with_name(name)
    if not checkout.exists():
        git(tree, "clone", ".", str(checkout))
    home, scratch = Home(tree.with_name("home")), tree.with_name("scratch")
    revision = revision_of(tree / project, checkout / project, home, scratch)
    with revision_builds.entered(revision, packages):
        yield checkout / project
