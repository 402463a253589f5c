"""MySQL packet readers, statement-ID parsers, classifiers and clients."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.mysql.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import (
    CODE,
    Fuzz,
    Inputs,
    Subject,
    Target,
    code_subject,
    shipped_subject,
)

COMMANDS: Final = Inputs(
    name="commands",
    grammar="fuzzfarm.targets.mysql.inputs.commands:GRAMMAR",
    seeds="streams",
    dictionary="statements.txt",
)
YOURS: Final = dataclasses.replace(
    code_subject(
        "mysql",
        "your packet reader, statement-ID parser, classifier or client",
        ("classify",),
        COMMANDS,
        has_examples=True,
    ),
    unfit_checks="fuzzfarm.targets.mysql.interface:unfit_checks",
)


class Replies(Fuzz):
    """A check whose inputs are a server's packets, although its subjects name `COMMANDS`."""

    def inputs(self, subject: Subject) -> Inputs:
        """Return the check's own description of the inputs."""
        return super().inputs(dataclasses.replace(subject, inputs=None))


TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.mysql.subjects.reference:reference",
            summary="fuzzfarm's packet reader, statement-ID parser and classifier",
            instrument=(
                "fuzzfarm.targets.mysql.reference.classify",
                "fuzzfarm.targets.mysql.reference.packets",
            ),
            inputs=COMMANDS,
            examples=YOURS.examples,
        ),
        "pymysql": shipped_subject(
            YOURS,
            "fuzzfarm.targets.mysql.libraries.pymysql:converse?shape=client",
            "PyMySQL, a client",
            package="PyMySQL",
            instrument=("pymysql",),
            requires=("PyMySQL>=1.0",),
        ),
        CODE: YOURS,
    },
    checks={
        "packets": Fuzz(
            check="fuzzfarm.targets.mysql.checks.packets:check",
            summary="packets, statement IDs and classes are read correctly, without an accident",
            is_costly="fuzzfarm.targets.mysql.inputs.framing:is_costly",
            subjects=("reference", CODE),
        ),
        "classify": Fuzz(
            check="fuzzfarm.targets.mysql.checks.classify:check",
            summary="a statement is correctly classified as a read or as anything else",
            subjects=("reference", CODE),
            max_size_bytes=1024,
            weight=0.5,
        ),
        "hostile": Replies(
            check="fuzzfarm.targets.mysql.checks.hostile:check",
            summary="a hostile server cannot crash a client, or obtain its files or its password",
            grammar="fuzzfarm.targets.mysql.inputs.grammar:GRAMMAR",
            subjects=("pymysql", CODE),
            seeds="replies",
            dictionary=None,
            max_size_bytes=1024,
        ),
    },
    faults=FAULTS,
    explainer="fuzzfarm.targets.mysql.explaining.explainer:EXPLAINER",
    defaults=("reference", "pymysql"),
)
