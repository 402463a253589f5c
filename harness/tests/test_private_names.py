"""The private names of Hypothesis, pytest, atheris, Schemathesis and coverage stay in adapters."""

import ast
import re
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.tests.test_tidy import own_files

ADAPTERS = "targets/support/libraries/"
PUBLIC = {
    "hypothesis": """
        HealthCheck Phase Verbosity assume configuration currently_in_test_context database errors
        event example extra find given inner_test note reject reproduce_failure seed settings
        stateful strategies target
    """,
    "atheris": """
        ALL_REMAINING Fuzz FuzzedDataProvider Mutate Setup enabled_hooks instrument_all
        instrument_func instrument_imports path
    """,
    "schemathesis": "Config GenerationMode Response openapi",
    "coverage": "Coverage CoverageData CoverageException exceptions",
    "_pytest": "",
}
"""The documented names at the top of each library that the farm may use."""
UNDOCUMENTED = """
    RuleStrategy StateForActualGivenExecution VarReference conjecture_data ever_executed
    execute_explicit_examples execute_once get_state_machine_test given_kwargs global_force_seed
    hypothesis_runner inject_links iter_links name2fixturedefs names_to_values patch_code
    print_given_args run_engine setup_state teardown_exact translate_arcs wrapped_strategy
    wrapped_test _do_configure _excinfo _fixtureinfo _given_kwargs _initialize_rules_to_run
    _read_pyc _reserve_counter _rules_strategy _seen_modules _setupstate _stateful_run_times
    _trace_branch _trace_cmp
"""
"""The attributes that are rejected in every file, because only these libraries have them."""
STANDARD = """
    _asdict _exit _fields _getframe _inline_cache_entries _make _name_ _replace _testFunc
    _testMethodName _value_
"""
"""The standard library's names with an underscore."""
HOLD_LIBRARY_OBJECTS = (
    "harness/engines/choices/",
    "targets/frontends/api/",
    "targets/frontends/pytest/",
)
"""The folders whose files receive a library's objects even if they do not import it."""
EXCEPTIONS = {
    # These tables only recognize frames or modules, next to those of other packages.
    "harness/failures/fingerprint.py": {"_pytest/assertion"},
    "harness/workers/forks.py": {"hypothesis.core"},
    "harness/workers/instrumentation/jumps.py": {"_pytest.assertion", "hypothesis.vendor"},
    "targets/support/farm_packages.py": {"_pytest.outcomes"},
    "targets/support/unpatched.py": {"hypothesis.internal"},
    # An exported test runs without fuzzfarm.
    "triage/export/templates/properties.py.txt": {"_hypothesis_internal_use_reproduce_failure"},
}

IMPORTS = [f"{verb} {library}" for verb in ("import", "from") for library in (*PUBLIC, "pytest")]
MODULE_IN_TEXT = re.compile(
    r"(?<![\w./-])(?:hypothesis\.|atheris\.|schemathesis\.|_pytest[./])\w+"
    r"|hypothesis/internal|^coverage\.(?:python|parser|control|results|sqldata|files)\b"
)
KNOWN_NAME = re.compile("|".join([*UNDOCUMENTED.split(), r"_hypothesis_internal\w+"]))
NAMING = {ast.Attribute, ast.Call, ast.ClassDef, ast.Constant, ast.Subscript}
SIGNS = (
    "hypothesis.",
    "hypothesis/",
    "_hypothesis_",
    "atheris.",
    "_pytest",
    "schemathesis",
    '"coverage.',
)


def has_underscore(name: str) -> bool:
    return bool(re.fullmatch(r"_[a-zA-Z]\w*", name)) and name not in STANDARD.split()


def is_private_path(path: str) -> bool:
    library, *parts = re.split(r"[./]", path)
    if library not in PUBLIC or not parts or parts[0].startswith("__"):
        return path == "_pytest"
    if path.startswith("hypothesis.database.choices_"):
        return True
    has_private_part = any(has_underscore(part) or KNOWN_NAME.fullmatch(part) for part in parts)
    return has_private_part or parts[0] not in PUBLIC[library].split()


def imports_in(nodes: list[ast.AST]) -> Iterator[tuple[str, str]]:
    """Yield the local and the full name of each import."""
    for node in nodes:
        if type(node) in (ast.Import, ast.ImportFrom):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            yield from ((alias.asname or alias.name, prefix + alias.name) for alias in node.names)


def attributes_in(node: ast.AST) -> list[str]:
    """Return the attributes of other objects that an expression names, also indirectly."""
    match node:
        case ast.Attribute(value=ast.Name("self" | "cls") | ast.Call(func=ast.Name("super"))):
            return []
        case (
            ast.Attribute(attr=name)
            | ast.Subscript(slice=ast.Constant(str(name)))
            | ast.Call(func=ast.Attribute(attr="get" | "pop"), args=[ast.Constant(str(name)), *_])
            | ast.Call(
                func=ast.Name("getattr" | "setattr" | "hasattr" | "delattr"),
                args=[_, ast.Constant(str(name)), *_],
            )
        ):
            return [name]
        case ast.Call(func=ast.Attribute(attr="update")):
            return [keyword.arg for keyword in node.keywords if keyword.arg]
    return []


def own_names(nodes: list[ast.AST]) -> Iterator[str]:
    """Yield the names that a file defines."""
    for node in nodes:
        match node:
            case (
                ast.FunctionDef(name=name)
                | ast.Name(id=name, ctx=ast.Store())
                | ast.Attribute(value=ast.Name("self"), attr=name, ctx=ast.Store())
            ):
                yield name


def private_names(path: str, text: str) -> set[str]:
    """Return the private names that a file uses."""
    imports_library = any(sign in text for sign in (*IMPORTS, "_internals"))
    has_objects = imports_library or path.startswith(HOLD_LIBRARY_OBJECTS)
    if not (has_objects or any(sign in text for sign in (*SIGNS, *UNDOCUMENTED.split()))):
        return set()  # parsing every file would take several seconds
    nodes = [node for node in ast.walk(ast.parse(text)) if not isinstance(node, ast.expr_context)]
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    imported = list(imports_in(nodes))
    imports = dict(imported)
    paths, attributes, found = [full for _, full in imported], set(), set()
    for node in (node for node in nodes if type(node) in NAMING):
        attributes.update(attributes_in(node))
        match node:
            case ast.Attribute(value=ast.Name(name)) if name in imports:
                paths.append(f"{imports[name]}.{node.attr}")
            case ast.Constant(str(string)) if node not in docstrings:
                paths += MODULE_IN_TEXT.findall(string)
                found.update(filter(KNOWN_NAME.fullmatch, [string]))
            case ast.ClassDef(bases=[ast.Name(base), *_]) if "_internals" in imports.get(base, ""):
                inherited = (part for part in ast.walk(node) if isinstance(part, ast.Attribute))
                attributes.update(part.attr for part in inherited)
    found.update(filter(is_private_path, paths), filter(KNOWN_NAME.fullmatch, attributes))
    if has_objects and (suspects := set(filter(has_underscore, attributes))):
        found |= suspects - set(own_names(nodes))
    return found


@pytest.mark.integration
@pytest.mark.core
def test_only_the_adapters_use_private_names():
    """An exception that is no longer needed fails too."""
    found = {}
    for file in own_files():
        is_code = file.is_python or re.fullmatch(r"triage/export/.*\.py\.txt", file.path)
        is_exempt = file.is_test or file.path.startswith(ADAPTERS)
        if is_code and not is_exempt and (names := private_names(file.path, file.text)):
            found[file.path] = names
    assert found == EXCEPTIONS, f"add an operation to the library's adapter in {ADAPTERS}"


@pytest.mark.parametrize(
    "text",
    [
        "from hypothesis.internal.conjecture import data",
        "from hypothesis import core",
        "from hypothesis.strategies._internal import lazy",
        "from hypothesis.stateful import get_state_machine_test",
        "import hypothesis as h; h.control.cleanup",
        "import _pytest",
        "def f():\n    from _pytest.config import Config",
        "from atheris import version_dependent",
        "from schemathesis.core.result import Ok",
        "from coverage.python import PythonFileReporter",
        "sys.modules.get('hypothesis.internal.entropy')",
        "importlib.import_module('_pytest.outcomes')",
        "importlib.import_module('schemathesis.core')",
        'importlib.import_module("coverage.parser")',
        "item._fixtureinfo",
        "state.execute_once(data)",
        "NAME = '_seen_modules'",
        "vars(module).update(_trace_cmp=hook)",
        "import pytest; item._unheard_of",
        "import pytest; getattr(item, '_unheard_of', None)",
        "import pytest; setattr(item, '_unheard_of', 1)",
        "import atheris; vars(atheris)['_unheard_of'] = 1",
        "from hypothesis_internals import Data\nclass Own(Data):\n    f = lambda self: self._a",
    ],
)
def test_a_private_name_is_rejected(text):
    assert private_names("harness/new.py", text)


@pytest.mark.parametrize(
    "text",
    [
        "from hypothesis import given, strategies as st; st.text()",
        "import hypothesis; hypothesis.__version__",
        "import atheris; atheris.Setup([], print)",
        "'A docstring may mention hypothesis.internal.'",
        "PACKAGES = ('_pytest', 'hypothesis.', 'coverage.json')",
        "import pytest; row._replace(a=1)",
        "import pytest\nclass Own:\n    def f(self, other):\n        self._a = other._a",
        "from fuzzfarm.harness import coverage; coverage.counters",
        "connection._socket",
    ],
)
def test_other_names_are_accepted(text):
    assert not private_names("harness/new.py", text)
