#!/usr/bin/env bash
# Runs a step of action.yml. It installs fuzzfarm, at the commit that the workflow pins and with the
# versions of requirements.lock, into an environment that the project does not share.
set -euo pipefail

folder="$RUNNER_TEMP/fuzzfarm" lock="$GITHUB_ACTION_PATH/requirements.lock"
tools="$folder/tools" farm="$folder/farm"
mkdir -p "$folder"

# Runs a command out of reach of the project's modules, settings and version constraints.
apart() (
  cd "$folder"
  unset PYTHONPATH VIRTUAL_ENV GITHUB_TOKEN PIP_CONSTRAINT UV_SYSTEM_PYTHON UV_REQUIRE_HASHES
  unset UV_CONSTRAINT UV_BUILD_CONSTRAINT UV_OVERRIDE UV_EXCLUDE_NEWER UV_RESOLUTION
  "$@"
)

if [ ! -x "$tools/bin/uv" ]; then
  awk '/^[a-z]/ { wanted = /^uv==/ } wanted' "$lock" >"$folder/uv.txt"
  options=(--quiet --disable-pip-version-check --require-hashes -r "$folder/uv.txt")
  # Creating an environment with pip takes longer than installing fuzzfarm, so it is the fallback.
  if ! apart python3 -m pip install --target "$tools" "${options[@]}" 2>/dev/null; then
    apart python3 -m venv "$tools"
    apart "$tools/bin/pip" install "${options[@]}"
  fi
fi

if [ "${FUZZFARM_MODE:-}" = release ]; then # this mode also runs on macOS, unlike the others
  log="$folder/release.txt" code=0
  mkdir -p "$folder/reports"
  printf %s "${FUZZFARM_NAME:-all}" >"$folder/reports/name.txt"
  export PATH="$tools/bin:$PATH" FUZZ_FILES="$folder/reports/files"
  packaging=$(grep -o '^packaging==[^ ]*' "$lock")
  psutil=$(grep -o '^psutil==[^ ]*' "$lock")
  PYTHONPATH="$GITHUB_ACTION_PATH" uv run --quiet --no-project --python '>=3.11' \
    --with "$packaging" --with "$psutil" \
    python -m fuzzfarm.targets.release 2>&1 | tee "$log" || code=$?
  # Indented, so that build output is not read as Markdown, where a carriage return ends a line too.
  LC_ALL=C tr '\r' '\n' <"$log" | LC_ALL=C sed 's/^/    /' >>"$GITHUB_STEP_SUMMARY"
  echo "code=$code" >>"$GITHUB_OUTPUT"
  exit
fi

# Installs fuzzfarm with the given extras. As a constraint, the lock file adds no other package.
install() {
  # In fuzzfarm's own repository, the gate must find the running code among the changed files.
  local source=("${GITHUB_ACTION_PATH}[$1]")
  if [ "$GITHUB_ACTION_PATH" -ef . ]; then source=(--editable "${source[@]}"); fi
  apart "$tools/bin/uv" pip install --quiet --python "$farm" --constraints "$lock" "${source[@]}"
}

if [ ! -x "$farm/bin/fuzz" ]; then
  apart "$tools/bin/uv" venv --quiet --clear --no-project --python 'cpython>=3.11,<3.15' "$farm"
  install release,s3,triage
fi

if [ -n "${FUZZFARM_PUBLIC_KEY:-}" ] && ! "$farm/bin/python" -I -c 'import pyrage' 2>/dev/null; then
  install age
fi

if [ "${1:-}" = extras ]; then
  install "$2"
  exit
fi

# action.yml keeps this folder between runs.
mkdir -p "$folder/code-cache"
chmod 700 "$folder/code-cache"
export FUZZ_CODE_CACHE="${FUZZ_CODE_CACHE:-$folder/code-cache}"

# A job that may write to the repository must not import anything from the checkout.
if [ "${FUZZFARM_MODE:-}" = publish ] && [ "${1:-}" != issues ]; then unset PYTHONPATH; fi
exec "$farm/bin/python" -P -m fuzzfarm.reports.action "$@"
