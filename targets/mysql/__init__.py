"""MySQL clients, servers and binary log readers written in Python."""

from __future__ import annotations

from fuzzfarm.targets.mysql.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import CODE, Fuzz, Inputs, Subject, Target, code_subject

GRAMMAR = "fuzzfarm.targets.mysql.inputs.grammar:GRAMMAR"
COMMANDS = Inputs(
    name="commands",
    grammar="fuzzfarm.targets.mysql.inputs.commands:GRAMMAR",
    seeds="streams",
    dictionary="statements.txt",
)
CLIENTS = ("reference", "pymysql", "mysql-connector-python", "aiomysql", "asyncmy")
PROTOCOL = tuple(
    f"fuzzfarm.targets.mysql.reference.{name}"
    for name in ("classify", "client", "contract", "handshake", "packets", "results", "statements")
)
"""The modules of the reference that read and write the protocol."""

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.mysql.subjects.reference:reference",
            summary="the built-in client: packets, handshake, results and prepared statements",
            instrument=(
                *PROTOCOL,
                "fuzzfarm.targets.mysql.reference.escaping",
                "fuzzfarm.targets.mysql.reference.text_client",
            ),
        ),
        "pymysql": Subject(
            adapter="fuzzfarm.targets.mysql.subjects.pymysql:pymysql",
            summary="PyMySQL on an in-memory socket",
            package="PyMySQL",
            instrument=("pymysql",),
            requires=("PyMySQL>=0.9",),
        ),
        "mysql-connector-python": Subject(
            adapter="fuzzfarm.targets.mysql.subjects.connector:mysql_connector",
            summary="mysql-connector-python (pure Python) on an in-memory socket",
            package="mysql-connector-python",
            instrument=(
                "mysql.connector.protocol",
                "mysql.connector.network",
                "mysql.connector.connection",
                "mysql.connector.conversion",
                "mysql.connector.cursor",
                "mysql.connector.utils",
            ),
            requires=("mysql-connector-python>=8.0.23",),
        ),
        "aiomysql": Subject(
            adapter="fuzzfarm.targets.mysql.subjects.async_clients:aiomysql",
            summary="aiomysql on an in-memory event loop",
            package="aiomysql",
            instrument=("aiomysql", "pymysql"),
            requires=("aiomysql>=0.0.21",),
            pins={"<0.1": ("PyMySQL>=0.9,<1.0",), ">=0.1": ("PyMySQL>=1.0,<1.3",)},
        ),
        "asyncmy": Subject(
            adapter="fuzzfarm.targets.mysql.subjects.async_clients:asyncmy",
            summary="asyncmy (compiled) in memory, guided by the coverage of the reference",
            package="asyncmy",
            # Compiled code gives no coverage, so the reference also parses each input (`guide`).
            instrument=(*PROTOCOL, "asyncmy"),
            requires=("asyncmy>=0.2.5",),
        ),
        "mysql-mimic": Subject(
            adapter="fuzzfarm.targets.mysql.subjects.mimic.server:mysql_mimic",
            summary="the mysql-mimic server on an in-memory stream",
            package="mysql-mimic",
            instrument=("mysql_mimic",),
            requires=("mysql-mimic>=2",),
            # Old releases use parts of sqlglot that were later removed, so each release is pinned
            # to the sqlglot of its time.
            pins={
                "<2.2": ("sqlglot>=10,<11",),
                ">=2.2,<2.3": ("sqlglot>=11,<12",),
                ">=2.3,<2.4": ("sqlglot>=16,<17",),
                ">=2.4,<2.5": ("sqlglot>=18,<19",),
                ">=2.5,<2.5.4": ("sqlglot>=20,<21",),
                ">=2.5.4": ("sqlglot>=20",),
            },
        ),
        "mysql-replication": Subject(
            adapter="fuzzfarm.targets.mysql.subjects.binlog.replication:mysql_replication",
            summary="the binary log event parser of python-mysql-replication",
            package="mysql-replication",
            instrument=("pymysqlreplication",),
            requires=("mysql-replication>=0.24",),
            pins={
                "<1.0": ("PyMySQL>=1.0,<1.1.1",),
                ">=1.0,<1.0.9": ("PyMySQL>=1.1,<1.1.1", "packaging>=24"),
                ">=1.0.9": ("PyMySQL>=1.1", "packaging>=24"),
            },
        ),
        "sqlparse": Subject(
            adapter="fuzzfarm.targets.mysql.subjects.sqlparse_types:sqlparse",
            summary="the statement type that sqlparse reports",
            package="sqlparse",
            instrument=("sqlparse",),
            requires=("sqlparse>=0.4",),
        ),
        CODE: code_subject(
            "mysql",
            "your packet reader, statement-ID parser or classifier",
            ("classify",),
            COMMANDS,
            has_examples=True,
        ),
    },
    checks={
        "packets": Fuzz(
            check="fuzzfarm.targets.mysql.checks.packets:check",
            summary="packets are read correctly, in bounded memory and with only documented errors",
            grammar=GRAMMAR,
            subjects=(*CLIENTS, CODE),
        ),
        "split": Fuzz(
            check="fuzzfarm.targets.mysql.checks.split:check",
            summary="a client behaves the same however the server's bytes are split",
            grammar=GRAMMAR,
            subjects=CLIENTS,
        ),
        "roundtrip": Fuzz(
            check="fuzzfarm.targets.mysql.checks.roundtrip:check",
            summary="a client decodes values and encodes commands correctly in both protocols",
            grammar=GRAMMAR,
            subjects=CLIENTS,
            weight=2.0,
        ),
        "escape": Fuzz(
            check="fuzzfarm.targets.mysql.checks.escape:check",
            summary="each parameter becomes one SQL literal with its value in any charset and mode",
            grammar="fuzzfarm.targets.mysql.inputs.escape_grammar:GRAMMAR",
            subjects=CLIENTS,
            seeds="parameters",
            dictionary="parameters.txt",
            max_size_bytes=1024,
            weight=1.5,
            sensitive=True,
        ),
        "rogue": Fuzz(
            check="fuzzfarm.targets.mysql.checks.rogue:check",
            summary="a hostile server cannot obtain files or the password, or mix up answers",
            grammar="fuzzfarm.targets.mysql.inputs.rogue_grammar:GRAMMAR",
            subjects=CLIENTS,
            seeds="rogue",
            dictionary=None,
            max_size_bytes=96,
            weight=1.0,
            sensitive=True,
        ),
        "commands": Fuzz(
            check="fuzzfarm.targets.mysql.subjects.mimic.commands:check",
            summary="a server answers each command once and correctly, however it is split",
            grammar="fuzzfarm.targets.mysql.subjects.binlog.grammar:GRAMMAR",
            subjects=("mysql-mimic",),
            seeds="commands",
            dictionary=None,
            max_size_bytes=1024,
            timeout_s=2.0,
        ),
        "session": Fuzz(
            check="fuzzfarm.targets.mysql.subjects.mimic.session:check",
            summary="a server keeps session state and answers built-in queries correctly",
            grammar="fuzzfarm.targets.mysql.subjects.binlog.grammar:GRAMMAR",
            subjects=("mysql-mimic",),
            seeds="session",
            dictionary=None,
            max_size_bytes=256,
        ),
        "gtids": Fuzz(
            check="fuzzfarm.targets.mysql.subjects.binlog.gtids:check",
            summary="GTID sets obey set arithmetic and survive text and binary encoding",
            grammar="fuzzfarm.targets.mysql.subjects.binlog.grammar:GRAMMAR",
            subjects=("mysql-replication", "asyncmy"),
            seeds="gtids",
            dictionary=None,
            max_size_bytes=64,
            weight=0.2,
        ),
        "events": Fuzz(
            check="fuzzfarm.targets.mysql.subjects.binlog.events_check:check",
            summary="binary log events are decoded to the values that they were built from",
            grammar="fuzzfarm.targets.mysql.subjects.binlog.grammar:GRAMMAR",
            subjects=("mysql-replication",),
            seeds="events",
            dictionary=None,
            max_size_bytes=1024,
        ),
        "classify": Fuzz(
            check="fuzzfarm.targets.mysql.checks.classify:check",
            summary="a statement is correctly classified as read, write, begin or end",
            grammar="fuzzfarm.targets.mysql.inputs.statements:GRAMMAR",
            subjects=("reference", "sqlparse", CODE),
            seeds="statements",
            dictionary="statements.txt",
            max_size_bytes=1024,
            weight=0.5,
        ),
    },
    faults=FAULTS,
    explainer="fuzzfarm.targets.mysql.explaining.explainer:EXPLAINER",
)
