"""Secrets are found in `.env` files and in the settings, and ordinary values are not."""

from __future__ import annotations

import os
import pathlib
import sys

import pytest

from fuzzfarm.targets.support.secrets import dotenv_files, masking, subject_environment

SECRET = "dummyRk4Vb8Nq2Xs"


def masker(root: pathlib.Path, files: dict[str, str | bytes], start: str = "") -> masking.Masker:
    for name, content in ({"pyproject.toml": ""} | files).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content if isinstance(content, bytes) else content.encode())
    return masking.of_project(root / start, is_command=True)


@pytest.mark.parametrize(
    "content",
    [
        f"API_TOKEN={SECRET}",
        f"# login\n\n  export API_TOKEN = '{SECRET}'  # from the wiki\n",
        f'A="it\'s"\nAPI_TOKEN="{SECRET}"\r\nB=1\r\n',
        f"API_TOKEN={SECRET} # rotated in May",
        f"\ufeffAPI_TOKEN={SECRET}\r\n",
        f"API_TOKEN={SECRET}\r\n".encode("utf-16"),
        f"NOTE=caf\xe9\napi_token={SECRET}".encode("latin-1"),
        f"export API_TOKEN={SECRET}".encode("utf-16-be"),
        f"API_TOKEN: {SECRET}",
        f"API_TOKEN=first-value-1\nAPI_TOKEN={SECRET}",
        f"DATABASE_URL=postgres://app:{SECRET}@db/app",
        f"PART={SECRET}\nAPI_TOKEN=${{PART}}",
        f'SIGNING_KEY="first line of a key\n{SECRET}"',
        f'SIGNING_KEY="first line of a key\\n{SECRET}"',
    ],
)
def test_a_dotenv_file_is_read_as_people_write_it(tmp_path, content):
    assert masker(tmp_path, {".env": content}).text(f"got {SECRET}.") == "got ***."


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_worker_reads_a_dotenv_file_without_python_dotenv(tmp_path, monkeypatch, encoding):
    monkeypatch.setitem(sys.modules, "dotenv.parser", None)
    (tmp_path / ".env").write_text(f"A=1\nexport API_TOKEN='{SECRET}' # old\n", encoding)
    assert masking.of_project(tmp_path).text(f"got {SECRET}.") == "got ***."


def test_references_that_double_a_value_are_bounded_and_set_no_variable(tmp_path):
    (tmp_path / ".env").write_text("GROWS=ab\n" + "GROWS=${GROWS}${GROWS}\n" * 60)
    variables = dotenv_files.read(tmp_path / ".env", is_command=True)
    assert max(len(value) for _, value in variables) == dotenv_files.MOST_BYTES
    assert "GROWS" not in os.environ


@pytest.mark.parametrize(
    ("name", "start", "is_secret"),
    [
        (".env.local", "", True),
        ("deploy/prod.env", "", True),
        ("src/app/.env", "", True),
        (".env", "src/app", True),
        (".env.example", "", False),
        (".env.local.template", "", False),
        ("node_modules/.env", "", False),
    ],
)
def test_which_dotenv_files_count(tmp_path, name, start, is_secret):
    found = masker(tmp_path, {"src/app/a.py": "", name: f"API_TOKEN={SECRET}"}, start)
    assert bool(found.find(SECRET)) is is_secret


def test_a_pipe_or_a_folder_named_env_is_skipped_and_a_long_file_is_read(tmp_path):
    os.mkfifo(tmp_path / ".env")
    late = "#" * dotenv_files.MOST_BYTES + f"\nAPI_TOKEN={SECRET}"
    assert masker(tmp_path, {".env.local/pyvenv.cfg": "", "big.env": late}).find(SECRET)


@pytest.mark.parametrize("table", ["servers", "clusters"])
@pytest.mark.parametrize(
    "setting",
    [
        f'command = ["serve", "--token", "{SECRET}", "{{port}}"]',
        f'command = ["serve", "--password={SECRET}"]',
        f'command = "serve --port {{port}} --requirepass {SECRET}"',
        f'command = ["sh", "-c", "ADMIN_TOKEN={SECRET} serve"]',
        f'command = ["java", "-Ddb.password={SECRET}"]',
        f'command = ["serve", "amqp://app:{SECRET}@127.0.0.1:{{port}}"]',
        f'environment = {{ ADMIN_TOKEN = "{SECRET}" }}',
        f'environment = {{ DB = "mysql://app:{SECRET}@db" }}',
        f'files = {{ "a.conf" = "port {{port}}\\nrequirepass {SECRET}\\n" }}',
        f'files = {{ "a.yaml" = "db:\\n  password: {SECRET}\\n" }}',
        f"""files = {{ "a.json" = '{{"port": 1, "apiKey": "{SECRET}"}}' }}""",
        f'files = {{ "a.xml" = "<password>{SECRET}</password>" }}',
        f'files = {{ "admin.token" = "{SECRET}\\n", "token" = "{SECRET}" }}',
        f'headers = {{ Authorization = "Bearer {SECRET}" }}',
        f'headers = {{ X-Api-Key = "{SECRET}" }}',
        f'headers = {{ Cookie = "theme=dark; id={SECRET}" }}',
    ],
)
def test_a_secret_in_the_settings_is_found(tmp_path, table, setting):
    found = masker(tmp_path, {"pyproject.toml": f"[tool.fuzzfarm.{table}.mine]\n{setting}"})
    assert found.text(f"got {SECRET}.") == "got ***."


def test_ordinary_values_are_no_secrets(tmp_path):
    dotenv = (
        "DEBUG=true\nPORT=54321\nAUTH=off\nSECRET_KEY=development\nLOG_LEVEL=warning\n"
        "DB_USER=reader\nDB_PASSWORD=reader\nADMIN_PASSWORD=webshop\nTOKEN=${UNSET_NAME}\n"
        f"AUTH_SCHEME=negotiate\n# OLD_TOKEN={SECRET}\nAPI_KEY=\nTLS_KEY=certs/server.pem\n"
    )
    settings = """[tool.fuzzfarm.servers.mine]
    command = ["serve", "--auth", "--verbose", "--token-file", "secrets.txt", "--key", "{key}"]
    setup = "uvicorn shop.auth:application --auth server.py"
    password = "LOGIN_OF_MINE"
    environment = { JWT_SECRET = "{key}", WORKERS = 4, KEY_FILE = "{dir}/key" }
    headers = { Authorization = "Bearer {password}", Accept = "application/json" }
    files = { "a.conf" = "requirepass {password}\\nloglevel warning\\n" }
    """
    files = {".env": dotenv, "pyproject.toml": settings, "webshop/__init__.py": ""}
    assert masker(tmp_path, files).secrets == masking.of_project(None).secrets


def test_mask_and_ignore_apply_to_every_source(tmp_path):
    settings = '[tool.fuzzfarm.secrets]\nmask = ["CODE*"]\nignore = ["SHUFFLE_KEY"]'
    found = masker(
        tmp_path, {"pyproject.toml": settings, ".env": "CODE=4a7b\nSHUFFLE_KEY=a1b2c3d4"}
    )
    found.learn([("CODE_2", "9z8y"), ("SHUFFLE_KEY", "e5f6g7h8")])
    assert found.text("4a7b 9z8y a1b2c3d4 e5f6g7h8") == "*** *** a1b2c3d4 e5f6g7h8"


def test_a_value_from_the_input_is_not_reported_and_reports_are_bounded():
    reports = []
    watch = subject_environment.Watch("", lambda it, _: reports.append(it), lambda: b"an input")
    for value in ("an input", "input", "Bearer an input", *(f"value {n}" for n in range(99))):
        watch.note("API_TOKEN", value)
    assert reports == [{"API_TOKEN": f"value {n}"} for n in range(subject_environment.MOST_VALUES)]
