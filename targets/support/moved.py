"""The table of modules that have moved. Old imports and old crash IDs both depend on it."""

from __future__ import annotations

_PREFIX = "fuzzfarm.targets."
MOVED = {
    "api": "frontends.api",
    "attached": "discovery.attached_servers",
    "awaiting": "toolkit.awaiting",
    "busy": "toolkit.machine_load",
    "cluster": "frontends.cluster",
    "connects": "support.connects",
    "contract": "discovery.contract",
    "cpu_time": "toolkit.cpu_time",
    "credentials": "support.credentials",
    "descriptors": "support.descriptors",
    "dictionaries": "toolkit.dictionaries",
    "drawing": "toolkit.drawing",
    "errors": "support.errors",
    "escaping": "support.escaping",
    "event_loop": "toolkit.event_loop",
    "exemptions": "toolkit.deviations",
    "faults": "toolkit.faults",
    "gofuzz": "frontends.gofuzz",
    "grammar": "toolkit.grammar",
    "growth": "toolkit.growth",
    "hypotheses": "toolkit.hypothesis_tests",
    "kinds": "toolkit.kinds",
    "kv.talk": "toolkit.resp_client",
    "landmarks": "toolkit.custom_coverage",
    "leftovers": "toolkit.leftovers",
    "libfuzzer": "frontends.libfuzzer",
    "liveness": "toolkit.liveness",
    "masking": "support.masking",
    "memory": "toolkit.memory_network",
    "memory_loop": "toolkit.memory_loop",
    "mysql_proxy.reference.digests": "sql.digests",
    "offers": "discovery.project_targets",
    "old_names": "support.old_names",
    "oracles": "toolkit.oracles",
    "own_folder": "support.temporary_folders",
    "patterns": "discovery.patterns",
    "permissions": "toolkit.permissions",
    "project": "support.project",
    "pyfunction": "frontends.pyfunction",
    "pyfunction.cron": "scheduler.cron.grammar",
    "pyfunction.locating": "support.source.locating",
    "pyfunction.programs.laws": "frontends.pyfunction.programs.properties",
    "pyharness": "frontends.pyharness",
    "pytest": "frontends.pytest",
    "pytest_plugin": "discovery.pytest_plugin",
    "registry": "discovery.registry",
    "remarks": "toolkit.remarks",
    "removal": "support.removal",
    "requirements": "discovery.requirements",
    "resource": "toolkit.resource",
    "rows": "toolkit.input_sequences",
    "saved": "support.text_encoding",
    "scenario": "toolkit.scenario",
    "selection": "discovery.selection",
    "spellings": "support.secret_spellings",
    "streams": "support.output_streams",
    "tables": "support.settings_tables",
    "toolkit.processes": "support.processes",
    "toolkit.processes.activity": "support.platform.procfs",
    "toolkit.processes.forks": "frontends.cluster.forks",
    "twists": "toolkit.text_mutations",
    "unpatched": "support.unpatched",
    "uv_program": "support.uv_program",
    "vocabulary": "toolkit.vocabulary",
    "wire": "toolkit.wire",
    "wire_protocol": "frontends.wire",
    "world": "toolkit.world",
    "world.apart": "toolkit.world.namespaces",
    "world.real": "toolkit.world.real_sockets",
    "world.stuck": "toolkit.world.hang_detection",
}
"""The later name for each old name, both relative to `fuzzfarm.targets`.

The entry of a package also applies to its modules.
"""
_GROUPS = {
    "toolkit.generation": (
        "length_fields records regex_samples size_mutations swarm text_mutations"
    ),
    "toolkit.world": ("memory_loop memory_network"),
    "toolkit.binaries": ("builds companions"),
    "toolkit.servers": ("leftovers liveness"),
    "toolkit.wire": ("resp_client"),
    "sql.libraries": (
        "answers jsonpaths metadata_inputs rows sql_metadata sqlglot_inputs sqlglot_jsonpath "
        "sqlglot_layout sqlglot_optimize sqlglot_parse sqlglot_trees sqlparse_format "
        "sqlparse_groups sqlparse_operations sqlparse_sources sqlparse_split"
    ),
    "kv.agreement": ("agree author choices culprits differences findings match repairs"),
    "wasm.generation": (
        "bodies constants expressions generator groups hostile plan proposals statements"
    ),
    "support.secrets": (
        "credentials dotenv_files masking secret_detector secret_sources secret_spellings "
        "subject_environment"
    ),
    "frontends.pyfunction.oracles": ("agreement round_trip scaling values"),
}
"""For each subpackage, the modules that moved into it from its parent after the moves above."""
_GROUPED = {
    f"{package.rpartition('.')[0]}.{module}": f"{package}.{module}"
    for package, modules in _GROUPS.items()
    for module in modules.split()
}
_FOLDERS = {
    "gossip.checks": "bytes machine members messages packets real_stress stress",
    "gossip.inputs": "dns",
    "kv.checks": (
        "agreement compare concurrent configured confined known machine markers play stress wire "
        "wording"
    ),
    "kv.inputs": "arguments commands dialog repertoire sendable stocks values",
    "kv.subjects": (
        "adapted dialect embedded fake headroom login prefix servers shared speakers started"
    ),
    "mysql.checks": (
        "answers classified classify cursor escape expected meaning packets rogue roundtrip scan "
        "split"
    ),
    "mysql.inputs": "cells dialog grammar parameters statements",
    "mysql.reference": "codec",
    "mysql.subjects": "async_clients binlog clients connector mimic",
    "mysql.subjects.binlog": "gtids",
    "mysql.subjects.mimic": "commands session",
    "path.checks": (
        "conditions contain facts linear markup ordinary policy ranges serve total wording"
    ),
    "path.inputs": "grammar mounted spellings tokens",
    "path.reference": "rules",
    "path.subjects": "asgi log wsgi",
    "resp.checks": "chunks differences differential meter parse roundtrip scan serve views",
    "resp.inputs": "generate grammar stream tokens",
    "resp.reference": "faulty serving",
    "resp.subjects": "tcp values",
    "resp.subjects.redis_py": "asked asynchronous cancel catalogue clients pubsub replies wrapped",
    "scheduler.checks": "cron machine messages",
    "sql.checks": "agree bounds facts idempotent linear literals room scan splitting total wording",
    "sql.inputs": "dialects grammar groupings notation phrases productions queries statements",
    "sql.reference": "digests",
    "wasm.checks": "blame differential embedding limits load",
    "wasm.inputs": "encoder grammar leb",
    "wasm.reference": (
        "decoder exports flat interpreter numeric operations reader store validator vectors"
    ),
    "wasm.subjects": "pywasm_engine wasmtime_engine wasmtime_exports",
}
"""For each folder of a target, the modules that then moved into it from the top of the target."""
_FROM_CRON = {
    "scheduler.checks.": "describe match naming parse walk",
    "scheduler.inputs.": "grammar moments questions texts wrong",
    "scheduler.subjects.apscheduler_": "dates triggers",
    "scheduler.subjects.croniter_": "between calls hashes",
}
"""The beginning of the new name for the modules that then moved out of `scheduler.cron`."""
_SORTED = {
    "gossip.machine.places": "gossip.interface",
    "gossip.members.serf": "gossip.subjects.serf",
    "gossip.members.valkey": "gossip.subjects.valkey",
    "mysql.events": "mysql.subjects.binlog.events_check",
    "mysql.implementation": "mysql.interface",
    "path.server": "path.interface",
    "path.servers": "path.subjects",
    "resp.implementation": "resp.interface",
    "scheduler.implementation": "scheduler.interface",
    "scheduler.machine.durable": "scheduler.subjects.reference_machine",
    "scheduler.machine.ours": "scheduler.subjects.reference_jobs",
    "scheduler.machine.theirs": "scheduler.subjects.apscheduler_jobs",
    "sql.implementation": "sql.interface",
    "sql.libraries": "sql.subjects",
    "wasm.engine": "wasm.interface",
    "wasm.generation": "wasm.inputs",
    "wasm.generation.bodies": "wasm.reference.bodies",
    **{
        f"{folder.partition('.')[0]}.{module}": f"{folder}.{module}"
        for folder, modules in _FOLDERS.items()
        for module in modules.split()
    },
    **{
        f"scheduler.cron.{module}": beginning + module
        for beginning, modules in _FROM_CRON.items()
        for module in modules.split()
    },
}
_SPLIT_OFF = {
    "gossip.subjects.reference": "gossip.subjects",
    "kv.subjects.adapters": "kv.subjects",
    "path.reference.resolver": "path.reference",
    "resp.reference.parser": "resp.reference",
    "resp.subjects.fakeredis": "resp.subjects",
    "resp.subjects.hiredis": "resp.subjects",
    "resp.subjects.redis_py.parsers": "resp.subjects",
    "resp.subjects.reference": "resp.subjects",
    "sql.reference.normalizer": "sql.reference",
    "sql.subjects.adapters": "sql.subjects",
    "wasm.reference.loader": "wasm.reference",
    "wasm.subjects.adapters": "wasm.subjects",
}
"""The old name of each module whose old name is now a package. Only crash IDs use these."""
_FORWARD = (MOVED, _GROUPED, _SORTED)
_BACKWARD = [{current: old for old, current in table.items()} for table in reversed(_FORWARD)]


def current_name(module: str) -> str:
    """Return the name that a module has now.

    >>> current_name("fuzzfarm.targets.world.hosts")
    'fuzzfarm.targets.toolkit.world.hosts'
    """
    # For `from OLD_PACKAGE import OLD_MODULE`, Python asks for CURRENT_PACKAGE.OLD_MODULE.
    for table in (*_BACKWARD, *_FORWARD):
        module = _translated(module, table)
    return module


def original_name(module: str) -> str:
    """Return the name that a module had before it moved. Fingerprints are made of these names.

    >>> original_name("fuzzfarm.targets.frontends.pyfunction.oracles.round_trip")
    'fuzzfarm.targets.pyfunction.round_trip'
    """
    if (split_off := _translated(module, _SPLIT_OFF)) != module:
        return split_off
    for table in _BACKWARD:
        module = _translated(module, table)
    return module


def _translated(module: str, table: dict[str, str]) -> str:
    """Translate the longest prefix of the module's name that is in the table."""
    if not module.startswith(_PREFIX):
        return module
    name = prefix = module.removeprefix(_PREFIX)
    while prefix and prefix not in table:
        prefix = prefix.rpartition(".")[0]
    return f"{_PREFIX}{table[prefix]}{name.removeprefix(prefix)}" if prefix else module
