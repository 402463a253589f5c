#!/usr/bin/env bash
# Runs a step of action.yml. It installs fuzzfarm, at the commit that the workflow pins, together
# with the project's own packages.
set -euo pipefail

tools="$RUNNER_TEMP/fuzzfarm/tools"
if [ ! -x "$tools/bin/uv" ]; then
  python3 -m venv "$tools"
  "$tools/bin/pip" install --quiet --disable-pip-version-check 'uv>=0.5,<1'
fi

if [ "${FUZZFARM_MODE:-}" = release ]; then # this mode also runs on macOS, unlike the others
  log="$RUNNER_TEMP/fuzzfarm/release.txt" code=0
  export PATH="$tools/bin:$PATH" FUZZ_FILES="$RUNNER_TEMP/fuzzfarm/reports/files"
  PYTHONPATH="$GITHUB_ACTION_PATH" uv run --quiet --no-project --python '>=3.11' --with packaging \
    python -m fuzzfarm.targets.release 2>&1 | tee "$log" || code=$?
  sed 's/^/    /' "$log" >>"$GITHUB_STEP_SUMMARY" # indented, so build output is not read as Markdown
  echo "code=$code" >>"$GITHUB_OUTPUT"
  exit
fi

requirements=(--with "${GITHUB_ACTION_PATH}[all]" --with pytest)
read -ra extra <<<"${FUZZFARM_WITH:-}"
for requirement in "${extra[@]}"; do
  requirements+=(--with "$requirement")
done
if [ ! -f pyproject.toml ] && [ -f requirements.txt ]; then
  requirements+=(--with-requirements requirements.txt)
fi

exec "$tools/bin/uv" run --quiet "${requirements[@]}" python -m fuzzfarm.reports.action "$@"
