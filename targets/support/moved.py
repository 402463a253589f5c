"""The former names of modules that have moved.

Stored values and frames name modules in that way, and crash IDs contain a module's original name.
When you move a module, put its new name at the start of its row and append the name that it had.
Never give a former name to another module. The row of a deleted module stays, because stored
crashes have its frames.
"""

from __future__ import annotations

_PREFIX = "fuzzfarm.targets."

# Each row has a current name below `fuzzfarm.targets`, the original name, and any later names.
# - A `*` stands for each of the words after `for`.
# - The row of a package covers those of its modules that have no row.
# - A long row is written as several that begin with the same name.
_MOVES = """
discovery.*                 * for contract patterns registry requirements selection
discovery.attached_servers  attached
discovery.project_targets   offers

frontends.*                               * for api cluster gofuzz libfuzzer pyfunction pyharness
frontends.*                               * for pytest
frontends.cluster.forks                   toolkit.processes.forks  support.processes.forks
frontends.pyfunction.oracles.agreement    pyfunction.agreement  frontends.pyfunction.agreement
frontends.pyfunction.oracles.round_trip   pyfunction.round_trip  frontends.pyfunction.round_trip
frontends.pyfunction.oracles.scaling      pyfunction.scaling  frontends.pyfunction.scaling
frontends.pyfunction.oracles.values       pyfunction.values  frontends.pyfunction.values
frontends.pyfunction.programs.properties  pyfunction.programs.laws
frontends.pyfunction.programs.properties  frontends.pyfunction.programs.laws
frontends.wire                            wire_protocol

gossip.checks.*                    gossip.* for bytes machine members packets real_stress stress
gossip.checks.machine.model        gossip.machine.promises  gossip.checks.machine.promises
gossip.checks.wording              gossip.messages  gossip.checks.messages
gossip.inputs.grammar              gossip.dns  gossip.inputs.dns
gossip.interface                   gossip.machine.places  gossip.checks.machine.places
gossip.reference.failure_detector  gossip.reference.detector
gossip.subjects.code_node          gossip.subjects.own_node  gossip.subjects.code_calls
gossip.subjects.code_node          gossip.subjects.binding
gossip.subjects.serf               gossip.members.serf  gossip.checks.members.serf
gossip.subjects.valkey             gossip.members.valkey  gossip.checks.members.valkey

kit  pyfunction.as_subject  frontends.pyfunction.as_subject

kv.checks.*                           kv.* for agreement compare concurrent machine markers stress
kv.checks.*                           kv.* for wire wording
kv.checks.agreement.*                 kv.* for agree findings repairs
kv.checks.agreement.deviations        kv.differences  kv.checks.agreement.differences
kv.checks.agreement.first_difference  kv.match  kv.checks.agreement.match
kv.checks.agreement.needed_options    kv.culprits  kv.checks.agreement.culprits
kv.checks.agreement.unspecified       kv.choices  kv.checks.agreement.choices
kv.checks.confirmed_differences       kv.known  kv.checks.known
kv.checks.machine.fast_connection     kv.machine.direct  kv.checks.machine.direct
kv.checks.machine.in_process_model    kv.machine.expiring  kv.checks.machine.expiring
kv.checks.machine.reference_rules     kv.machine.guarded  kv.checks.machine.guarded
kv.checks.safe_steps                  kv.confined  kv.checks.confined
kv.checks.sending                     kv.play  kv.checks.play
kv.checks.settings                    kv.configured  kv.checks.configured
kv.checks.stress.configurable_server  kv.stress.guards  kv.checks.stress.guards
kv.checks.stress.expiry               kv.stress.ends  kv.checks.stress.ends
kv.checks.stress.python_store         kv.stress.owned  kv.checks.stress.owned
kv.checks.stress.users_server         kv.stress.supplied  kv.checks.stress.supplied
kv.inputs.*                           kv.* for arguments commands dialog sendable values
kv.inputs.grammar                     kv.author  kv.checks.agreement.author
kv.inputs.initial_data                kv.stocks  kv.inputs.stocks
kv.inputs.supported_commands          kv.repertoire  kv.inputs.repertoire
kv.reference.arguments                kv.reference.words
kv.reference.compression              kv.reference.packing
kv.reference.key_pool                 kv.reference.pool
kv.reference.program                  kv.server
kv.subjects.*                         kv.* for dialect login servers
kv.subjects.connections               kv.speakers  kv.subjects.speakers
kv.subjects.dialect_connection        kv.adapted  kv.subjects.adapted
kv.subjects.fakeredis                 kv.fake  kv.subjects.fake
kv.subjects.free_memory               kv.headroom  kv.subjects.headroom
kv.subjects.key_prefix                kv.prefix  kv.subjects.prefix
kv.subjects.python_client             kv.own
kv.subjects.reference_in_process      kv.embedded  kv.subjects.embedded
kv.subjects.shared_server             kv.shared  kv.subjects.shared
kv.subjects.started_server            kv.started  kv.subjects.started

mysql.checks.*                       mysql.* for answers classify escape literals packets rogue
mysql.checks.*                       mysql.* for roundtrip scan split
mysql.checks.client_session          mysql.memory.peer  mysql.checks.servers.peer
mysql.checks.expected_answers        mysql.expected  mysql.checks.expected
mysql.checks.expected_class          mysql.classified  mysql.checks.classified
mysql.checks.expected_values         mysql.meaning  mysql.checks.meaning
mysql.checks.parts                   mysql.checks.proxy_parts  mysql.checks.general_rules
mysql.checks.payload_cursor          mysql.cursor  mysql.checks.cursor
mysql.checks.servers                 mysql.memory
mysql.checks.servers.hostile         mysql.memory.script  mysql.checks.servers.script
mysql.checks.servers.replaying       mysql.server
mysql.checks.servers.well_behaved    mysql.memory.polite  mysql.checks.servers.polite
mysql.inputs.*                       mysql.* for cells dialog grammar parameters statements
mysql.inputs.credentials             mysql.user
mysql.inputs.escape_grammar          mysql.literals.grammar  mysql.checks.literals.grammar
mysql.inputs.escape_input            mysql.literals.cases  mysql.checks.literals.cases
mysql.inputs.query_templates         mysql.literals.wordings  mysql.checks.literals.wordings
mysql.inputs.rogue_grammar           mysql.memory.grammar  mysql.checks.servers.grammar
mysql.interface                      mysql.implementation
mysql.reference.contract             mysql.codec  mysql.reference.codec
mysql.reference.escaping             mysql.literals.reference  mysql.checks.literals.reference
mysql.reference.text_client          mysql.memory.reference  mysql.checks.servers.reference
mysql.subjects.*                     mysql.* for async_clients binlog clients connector mimic
mysql.subjects.binlog.events_check   mysql.events
mysql.subjects.binlog.gtids          mysql.gtids
mysql.subjects.connector_session     mysql.memory.connector  mysql.checks.servers.connector
mysql.subjects.mimic.*               mysql.* for commands session
mysql.subjects.mimic.commands_input  mysql.mimic.talks  mysql.subjects.mimic.talks
mysql.subjects.mimic.session_input   mysql.mimic.questions  mysql.subjects.mimic.questions
mysql.subjects.sessions              mysql.memory.sessions  mysql.checks.servers.sessions

path.checks.*                     path.* for contain linear policy ranges serve total wording
path.checks.file_headers          path.facts  path.checks.facts
path.checks.escapes               path.checks.resolving  path.checks.general_rules
path.checks.html_escaping         path.markup  path.checks.markup
path.checks.plain_requests        path.ordinary  path.checks.ordinary
path.checks.preconditions         path.conditions  path.checks.conditions
path.checks.response              path.answer
path.checks.untested_server       path.vitals
path.inputs.*                     path.* for canaries grammar request site spellings tokens
path.inputs.mount_prefixes        path.mounted  path.inputs.mounted
path.interface                    path.server
path.reference.contract           path.rules  path.reference.rules
path.subjects                     path.servers
path.subjects.*                   path.* for asgi wsgi
path.subjects.configured_server   path.servers.configured  path.subjects.configured
path.subjects.logged_errors       path.log  path.subjects.log
path.subjects.server_description  path.servers.described  path.subjects.described

resp.checks.*                           resp.* for chunks differential parse roundtrip scan serve
resp.checks.deviations                  resp.differences  resp.checks.differences
resp.checks.outcomes                    resp.checks.owed  resp.checks.general_rules
resp.checks.normalizing                 resp.views  resp.checks.views
resp.checks.resource_bounds             resp.meter  resp.checks.meter
resp.inputs.*                           resp.* for frames grammar tokens
resp.inputs.stream_grammar              resp.stream  resp.inputs.stream
resp.inputs.valid_frames                resp.generate  resp.inputs.generate
resp.interface                          resp.implementation
resp.reference.faulty_parsers           resp.faulty  resp.reference.faulty
resp.reference.server                   resp.serving  resp.reference.serving
resp.subjects.baselines                 resp.subjects.pairs
resp.subjects.client_values             resp.values  resp.subjects.values
resp.subjects.redis_py.*                resp.* for cancel catalogue clients pubsub replies
resp.subjects.redis_py.async_clients    resp.asynchronous  resp.subjects.redis_py.asynchronous
resp.subjects.redis_py.deviations       resp.subjects.redis_py.known
resp.subjects.redis_py.reply_input      resp.asked  resp.subjects.redis_py.asked
resp.subjects.redis_py.wrapped_parsers  resp.wrapped  resp.subjects.redis_py.wrapped
resp.subjects.socket_pair               resp.tcp  resp.subjects.tcp

scheduler.checks.*                       scheduler.* for cron machine
scheduler.checks.crash_keys              scheduler.cron.naming  scheduler.checks.naming
scheduler.checks.crash_keys              scheduler.checks.cron.naming
scheduler.checks.cron.clock_changes      scheduler.cron.clocks  scheduler.checks.cron.clocks
scheduler.checks.cron.strict_grammar     scheduler.cron.reading  scheduler.checks.cron.reading
scheduler.checks.describe                scheduler.cron.describe  scheduler.checks.cron.describe
scheduler.checks.due.crash_keys          scheduler.checks.due.blame
scheduler.checks.match                   scheduler.cron.match  scheduler.checks.cron.match
scheduler.checks.next_and_prev           scheduler.cron.walk  scheduler.checks.walk
scheduler.checks.next_and_prev           scheduler.checks.cron.walk
scheduler.checks.parse                   scheduler.cron.parse  scheduler.checks.cron.parse
scheduler.checks.wording                 scheduler.messages  scheduler.checks.messages
scheduler.inputs.description_options     scheduler.cron.wording  scheduler.checks.cron.wording
scheduler.inputs.expressions             scheduler.cron.texts  scheduler.inputs.texts
scheduler.inputs.expressions             scheduler.checks.cron.texts
scheduler.inputs.grammar                 pyfunction.cron  frontends.pyfunction.cron
scheduler.inputs.grammar                 scheduler.checks.cron.grammar
scheduler.inputs.invalid_fragments       scheduler.cron.wrong  scheduler.inputs.wrong
scheduler.inputs.invalid_fragments       scheduler.checks.cron.wrong
scheduler.inputs.portable_expressions    scheduler.inputs.portable
scheduler.inputs.queries                 scheduler.cron.questions  scheduler.inputs.questions
scheduler.inputs.queries                 scheduler.checks.cron.questions
scheduler.inputs.start_times             scheduler.cron.moments  scheduler.inputs.moments
scheduler.inputs.start_times             scheduler.checks.cron.moments
scheduler.interface                      scheduler.implementation
scheduler.subjects.apscheduler_dates     scheduler.cron.dates  scheduler.checks.cron.dates
scheduler.subjects.apscheduler_jobs      scheduler.machine.theirs  scheduler.checks.machine.theirs
scheduler.subjects.apscheduler_triggers  scheduler.cron.triggers  scheduler.checks.cron.triggers
scheduler.subjects.code_times            scheduler.subjects.code_calls
scheduler.subjects.croniter_between      scheduler.cron.between  scheduler.checks.cron.between
scheduler.subjects.croniter_calls        scheduler.cron.calls  scheduler.checks.cron.calls
scheduler.subjects.croniter_hashes       scheduler.cron.hashes  scheduler.checks.cron.hashes
scheduler.subjects.reference_jobs        scheduler.machine.ours  scheduler.checks.machine.ours
scheduler.subjects.reference_machine     scheduler.machine.durable  scheduler.checks.machine.durable

sql.checks.*                          sql.* for agree bounds idempotent linear literals scan
sql.checks.*                          sql.* for splitting total wording
sql.checks.portable_statements        sql.checks.portable
sql.checks.recursion_limit            sql.room  sql.checks.room
sql.checks.token_changes              sql.checks.owed  sql.checks.general_rules
sql.checks.type_and_tables            sql.facts  sql.checks.facts
sql.inputs.*                          sql.* for dialects grammar groupings phrases productions
sql.inputs.*                          sql.* for queries statements
sql.inputs.grammar_files              sql.notation  sql.inputs.notation
sql.interface                         sql.implementation
sql.reference.proxy_normalizer        mysql_proxy.reference.digests  sql.digests
sql.reference.proxy_normalizer        sql.reference.digests
sql.subjects.*                        sql.* for sql_metadata sqlglot_inputs sqlglot_jsonpath
sql.subjects.*                        sql.* for sqlglot_layout sqlglot_optimize sqlglot_parse
sql.subjects.*                        sql.* for sqlglot_trees sqlparse_format sqlparse_groups
sql.subjects.*                        sql.* for sqlparse_operations sqlparse_sources sqlparse_split
sql.subjects.reference                sql.subjects.adapters
sql.subjects.sql_metadata_expected    sql.answers  sql.subjects.answers
sql.subjects.sql_metadata_inputs      sql.metadata_inputs  sql.subjects.metadata_inputs
sql.subjects.sqlglot_jsonpath_inputs  sql.jsonpaths  sql.subjects.jsonpaths
sql.subjects.sqlite_queries           sql.rows  sql.subjects.rows

support.*                         * for connects descriptors errors escaping project
support.*                         * for removal unpatched uv_program
support.output_streams            streams
support.platform.procfs           toolkit.processes.activity  support.processes.activity
support.processes                 toolkit.processes
support.secrets.*                 support.* for dotenv_files secret_detector secret_sources
support.secrets.*                 support.* for subject_environment
support.secrets.credentials       credentials  support.credentials
support.secrets.masking           masking  support.masking
support.secrets.secret_spellings  spellings  support.secret_spellings
support.settings_tables           tables
support.source.locating           pyfunction.locating  frontends.pyfunction.locating
support.temporary_folders         own_folder
support.text_encoding             saved

toolkit.*                          * for awaiting cpu_time dictionaries drawing event_loop faults
toolkit.*                          * for grammar growth kinds oracles permissions remarks resource
toolkit.*                          * for scenario vocabulary wire world
toolkit.binaries.*                 toolkit.* for builds companions
toolkit.custom_coverage            landmarks
toolkit.deviations                 exemptions
toolkit.generation.*               toolkit.* for length_fields records regex_samples size_mutations
toolkit.generation.*               toolkit.* for swarm
toolkit.generation.text_mutations  twists  toolkit.text_mutations
toolkit.hypothesis_tests           hypotheses
toolkit.input_sequences            rows
toolkit.machine_load               busy
toolkit.servers.leftovers          leftovers  toolkit.leftovers
toolkit.servers.liveness           liveness  toolkit.liveness
toolkit.wire.resp_client           kv.talk  toolkit.resp_client
toolkit.world.hang_detection       world.stuck  toolkit.world.stuck
toolkit.world.memory_loop          memory_loop  toolkit.memory_loop
toolkit.world.memory_network       memory  toolkit.memory_network
toolkit.world.namespaces           world.apart  toolkit.world.apart
toolkit.world.real_sockets         world.real  toolkit.world.real

wasm.checks.*                      wasm.* for differential embedding limits load
wasm.checks.wrong_instruction      wasm.blame  wasm.checks.blame
wasm.inputs                        wasm.generation
wasm.inputs.*                      wasm.* for constants encoder expressions generator grammar
wasm.inputs.*                      wasm.* for hostile module opcodes proposals statements
wasm.inputs.interacting_functions  wasm.groups  wasm.inputs.groups
wasm.inputs.leb128                 wasm.leb  wasm.inputs.leb
wasm.inputs.module_plan            wasm.plan  wasm.inputs.plan
wasm.interface                     wasm.engine
wasm.reference.*                   wasm.* for decoder exports interpreter numeric operations reader
wasm.reference.*                   wasm.* for store validator vectors
wasm.reference.flat_code           wasm.flat  wasm.reference.flat
wasm.reference.type_checker        wasm.bodies  wasm.inputs.bodies  wasm.reference.bodies
wasm.subjects.pywasm               wasm.pywasm_engine  wasm.subjects.pywasm_engine
wasm.subjects.reference            wasm.subjects.adapters
wasm.subjects.wasmtime             wasm.wasmtime_engine  wasm.subjects.wasmtime_engine
wasm.subjects.wasmtime_exports     wasm.wasmtime_exports
"""

_SPLIT_OFF = {
    "gossip.subjects.reference": "gossip.subjects",
    "gossip.subjects.zeroconf": "gossip.packets",
    "kv.subjects.adapters": "kv.subjects",
    "kv.subjects.reference": "kv.subjects",
    "mysql.subjects.pymysql": "mysql.clients",
    "mysql.subjects.reference": "mysql.clients",
    "path.reference.resolver": "path.reference",
    "resp.reference.parser": "resp.reference",
    "resp.subjects.fakeredis": "resp.subjects",
    "resp.subjects.hiredis": "resp.subjects",
    "resp.subjects.redis_py.parsers": "resp.subjects",
    "resp.subjects.reference": "resp.subjects",
    "sql.reference.normalizer": "sql.reference",
    "sql.subjects.reference": "sql.subjects",
    "sql.subjects.sqlparse": "sql.subjects",
    "wasm.reference.loader": "wasm.reference",
    "wasm.subjects.reference": "wasm.subjects",
}
"""For code that was split off a module, the original name of that module.

Only crash IDs use this table, in preference to `_MOVES`.
"""


def _read_moves() -> tuple[dict[str, str], dict[str, str]]:
    """Return the current name for each former name, and the original name for each current one."""
    current_names = {}
    original_names = dict(_SPLIT_OFF)
    for row in filter(None, _MOVES.splitlines()):
        names, _, words = row.partition(" for ")
        for word in words.split(" "):  # a row without `for` has one empty word
            current, *former_names = names.replace("*", word).split()
            original_names.setdefault(current, former_names[0])
            for former in former_names:
                current_names[former] = current
    return current_names, original_names


_CURRENT_NAMES, _ORIGINAL_NAMES = _read_moves()


def current_name(module: str) -> str:
    """Return the name that a module has now.

    >>> current_name("fuzzfarm.targets.world.hosts")
    'fuzzfarm.targets.toolkit.world.hosts'
    """
    # A module may have moved with its package, and then by itself.
    while (later := _translated(module, _CURRENT_NAMES)) != module:
        module = later
    return module


def original_name(module: str) -> str:
    """Return the name that a module had before it moved. Fingerprints are made of these names.

    >>> original_name("fuzzfarm.targets.frontends.pyfunction.oracles.round_trip")
    'fuzzfarm.targets.pyfunction.round_trip'
    """
    if not module.startswith(_PREFIX):
        return module
    # The frames of a stored crash have the names of the version that found it.
    return _translated(current_name(module), _ORIGINAL_NAMES)


def _translated(module: str, table: dict[str, str]) -> str:
    """Translate the longest prefix of the module's name that is in the table."""
    if not module.startswith(_PREFIX):
        return module
    name = prefix = module.removeprefix(_PREFIX)
    while prefix and prefix not in table:
        prefix = prefix.rpartition(".")[0]
    return f"{_PREFIX}{table[prefix]}{name.removeprefix(prefix)}" if prefix else module
