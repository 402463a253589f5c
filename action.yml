name: fuzzfarm
description: Fuzz your harnesses, functions, targets and Hypothesis tests, and keep the corpus and the crashes between runs.
branding: {icon: search, color: green}

inputs:
  select:
    description: Select the targets, harnesses, functions or tests to fuzz, with the arguments of `fuzz run`. An empty value selects the whole project. Mode `plan` takes the arguments of `fuzz matrix`.
    default: ""
  mode:
    description: "Choose what to do. `gate` checks a change, `hunt` fuzzes for new bugs, `plan` lists the jobs of a matrix, `merge` combines their results, and `publish` files issues. `release` builds your packages and installs them with each available Python version, and also works on macOS. `auto` means `gate` on pull requests and in merge queues, and `hunt` otherwise."
    default: auto
  minutes:
    description: Fuzz for this many minutes in mode `hunt`.
    default: "5"
  with:
    description: Install these requirements in addition to the project. Separate them with spaces.
    default: ""
  python-version:
    description: "Run the project's code in this version of Python, such as `'3.12'`. By default, `.python-version` or the project's metadata decide."
    default: ""
  install:
    description: Install the project with this shell command, which runs in an activated environment. By default, the action uses the environment of an earlier step, or detects how to install the project.
    default: ""
  corpus:
    description: "Store the corpus here between runs: `cache`, `artifact`, `none`, a folder, or `s3://BUCKET/PREFIX`."
    default: cache
  name:
    description: Use this name for the cache entry and the artifact. Give each job of a matrix a different name.
    default: all
  jobs:
    description: In modes `merge` and `publish`, expect results from these jobs. Give the output `matrix` of mode `plan`, or names separated by spaces. The default is the jobs of `fuzz matrix`.
    default: ""
  coverage:
    description: "In mode `hunt`, measure the corpus with `fuzz coverage` after the run. The report then shows where the search is stuck, and the artifact holds `reports/lcov.info`."
    default: "false"
  diff:
    description: "On a pull request, show what the change does differently, with `fuzz diff`. `report` only shows it, `crashes` also fails the job for a new crash or hang, and `differences` for any difference. `auto` means `report` unless `select` is given. Use `off` to skip it."
    default: auto
  diff-minutes:
    description: Search for differences for this many minutes.
    default: "1"

  issues:
    description: "In mode `hunt`, also file issues for new crashes and close the issues of fixed bugs. This needs the `issues: write` permission."
    default: "false"
  max-issues:
    description: Create at most this many issues in one run, for the most severe groups of crashes. Later runs file the rest.
    default: "10"
  public-key:
    description: In a public repository, encrypt private crashes to this age public key, so that you can download them. See docs/guides/fuzz-in-ci.md.
    default: ""

outputs:
  new-crashes:
    description: The number of new or regressed crashes.
    value: ${{ steps.farm.outputs.new-crashes }}
  corpus:
    description: "The state of the saved corpus: `restored`, `new` (no earlier corpus exists), `lost` (it could not be restored), `shrunk` (inputs are missing), or `none` (disabled)."
    value: ${{ steps.farm.outputs.corpus }}
  code:
    description: The exit code of fuzzfarm. docs/reference/cli.md lists the codes.
    value: ${{ steps.unsaved.outputs.code || steps.farm.outputs.code || steps.lookup.outputs.code }}
  home:
    description: The state directory, for running `triage` in later steps.
    value: ${{ steps.farm.outputs.home }}
  matrix:
    description: In mode `plan`, the jobs as JSON. Each has the fields `name`, `select`, `minutes` and `timeout_minutes`.
    value: ${{ steps.farm.outputs.matrix }}

runs:
  using: composite
  steps:
    # GitHub rejects commas in cache keys, and further characters in the names of artifacts. The checksum keeps `a/b` and `a-b` apart.
    - name: Derive the names of the cache entries and the artifact
      id: names
      shell: bash
      env:
        NAME: ${{ inputs.name }}
      run: |
        # Bash ignores errors inside $(...), so the function sets a variable instead of printing.
        without() {
          safe=$(printf %s "$2" | tr "$1" -)
          if [ "$safe" != "$2" ]; then
            safe="$safe-$(printf %s "$2" | cksum | cut -d ' ' -f 1)"
          fi
        }
        without ',\r\n' "${NAME:-all}"
        job=$safe
        without '/\\:"<>*?' "$job"
        printf 'job=%s\nartifact=fuzzfarm-%s\n' "$job" "$safe" >>"$GITHUB_OUTPUT"

    # A name cannot contain `|`, so the first prefix matches only this job. The second matches entries of earlier versions of this action, and the next step discards those of other jobs.
    - name: Restore the corpus and crashes from the cache
      id: cache
      if: inputs.corpus != 'artifact' && inputs.mode != 'plan' && inputs.mode != 'publish' && inputs.mode != 'merge' && inputs.mode != 'release'
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/kept
        key: fuzzfarm|${{ steps.names.outputs.job }}|${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: |
          fuzzfarm|${{ steps.names.outputs.job }}|
          fuzzfarm-${{ steps.names.outputs.job }}-

    - name: Restore the issue numbers from the cache
      if: inputs.mode == 'publish'
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/kept/issues
        key: fuzzfarm.issues|${{ steps.names.outputs.job }}|${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: fuzzfarm.issues|${{ steps.names.outputs.job }}|

    - name: Install fuzzfarm, and download any saved state that the cache lacks
      id: lookup
      if: inputs.mode != 'release'
      shell: bash
      env:
        FUZZFARM_MODE: ${{ inputs.mode }}
        FUZZFARM_CORPUS: ${{ inputs.corpus }}
        FUZZFARM_NAME: ${{ steps.names.outputs.job }}
        FUZZFARM_ARTIFACT: ${{ steps.names.outputs.artifact }}
        FUZZFARM_SELECT: ${{ inputs.select }}
        FUZZFARM_CACHE_KEY: ${{ steps.cache.outputs.cache-matched-key }}
        FUZZFARM_PUBLIC_KEY: ${{ inputs.public-key }}
        FUZZFARM_REPOSITORY_PRIVATE: ${{ github.event.repository.private }}
        FUZZFARM_DEFAULT_BRANCH: ${{ github.event.repository.default_branch }}
        GITHUB_TOKEN: ${{ github.token }}
      run: '"$GITHUB_ACTION_PATH/reports/action/start.sh" lookup'

    # A night passes despite a crash that has its issue, which another job may have filed.
    - name: Restore the issue numbers of the publishing job
      if: steps.lookup.outputs.mode == 'hunt' && inputs.issues != 'true'
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/kept/issues
        key: fuzzfarm.issues|${{ github.run_id }}
        restore-keys: fuzzfarm.issues|

    - name: Download the artifacts of this run's jobs
      if: inputs.mode == 'publish' || inputs.mode == 'merge'
      uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      with:
        pattern: fuzzfarm-*
        path: ${{ runner.temp }}/fuzzfarm/arrived

    - name: Restore the results of cargo and go from the cache
      id: builds
      if: steps.lookup.outputs.builds-key
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/build-cache
        key: ${{ steps.lookup.outputs.builds-key }}

    - name: Restore the programs of the base from the cache
      id: bases
      if: steps.lookup.outputs.bases-key
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/home/builds/bases
        key: ${{ steps.lookup.outputs.bases-key }}

    - name: Restore the compiled and instrumented code from the cache
      id: code
      if: steps.lookup.outputs.code-key
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/code-cache
        key: ${{ steps.lookup.outputs.code-key }}
        restore-keys: |
          fuzzfarm.code|${{ steps.names.outputs.job }}|
          fuzzfarm.code|

    - name: Run fuzzfarm
      id: farm
      if: "!steps.lookup.outputs.code"
      shell: bash
      env:
        FUZZFARM_SELECT: ${{ inputs.select }}
        FUZZFARM_MODE: ${{ inputs.mode }}
        FUZZFARM_MINUTES: ${{ inputs.minutes }}
        FUZZFARM_JOBS: ${{ inputs.jobs }}
        FUZZFARM_COVERAGE: ${{ inputs.coverage }}
        FUZZFARM_DIFF: ${{ inputs.diff }}
        FUZZFARM_DIFF_MINUTES: ${{ inputs.diff-minutes }}
        FUZZFARM_WITH: ${{ inputs.with }}
        FUZZFARM_PYTHON_VERSION: ${{ inputs.python-version }}
        FUZZFARM_INSTALL: ${{ inputs.install }}
        FUZZFARM_CORPUS: ${{ inputs.corpus }}
        FUZZFARM_NAME: ${{ steps.names.outputs.job }}
        FUZZFARM_ARTIFACT: ${{ steps.names.outputs.artifact }}
        FUZZFARM_MAX_ISSUES: ${{ inputs.max-issues }}
        FUZZFARM_EARLIER: ${{ steps.lookup.outputs.earlier }}
        FUZZFARM_PUBLIC_KEY: ${{ inputs.public-key }}
        FUZZFARM_REPOSITORY_PRIVATE: ${{ steps.lookup.outputs.private }}
        GITHUB_TOKEN: ${{ (inputs.mode == 'publish' || inputs.mode == 'merge') && github.token || '' }}
      run: exec "$GITHUB_ACTION_PATH/reports/action/start.sh" # the runner signals only this process

    - name: Comment on the pull request
      if: steps.farm.outputs.differences && github.event.pull_request.number
      shell: bash
      env:
        FUZZFARM_MODE: publish
        FUZZFARM_ARTIFACT: ${{ steps.names.outputs.artifact }}
        FUZZFARM_DIFFERENCES: ${{ steps.farm.outputs.differences }}
        FUZZFARM_PULL_REQUEST: ${{ github.event.pull_request.number }}
        GITHUB_TOKEN: ${{ github.token }}
      run: '"$GITHUB_ACTION_PATH/reports/action/start.sh" comment'

    - name: File issues
      id: issues
      if: "!cancelled() && inputs.issues == 'true' && steps.farm.outputs.mode == 'hunt'"
      shell: bash
      env:
        FUZZFARM_MODE: publish
        FUZZFARM_MAX_ISSUES: ${{ inputs.max-issues }}
        FUZZFARM_NAME: ${{ steps.names.outputs.job }}
        FUZZFARM_PUBLIC_KEY: ${{ inputs.public-key }}
        FUZZFARM_REPOSITORY_PRIVATE: ${{ steps.lookup.outputs.private }}
        GITHUB_TOKEN: ${{ github.token }}
      run: '"$GITHUB_ACTION_PATH/reports/action/start.sh" issues'

    # This follows the filing, so that the next run knows the numbers of the issues.
    - name: Save the corpus and crashes to the cache
      if: always() && inputs.corpus != 'artifact' && inputs.mode != 'publish' && steps.farm.outputs.changed == 'true'
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/kept
        key: fuzzfarm|${{ steps.names.outputs.job }}|${{ github.run_id }}-${{ github.run_attempt }}

    - name: Save the issue numbers to the cache
      if: always() && inputs.mode == 'publish' && steps.farm.outputs.changed == 'true'
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/kept/issues
        key: fuzzfarm.issues|${{ steps.names.outputs.job }}|${{ github.run_id }}-${{ github.run_attempt }}

    # If the step failed early, the restored files have not been screened for private crashes.
    - name: Upload the corpus, crashes and reports
      id: upload
      if: always() && (inputs.mode == 'release' || steps.farm.outputs.upload == 'true')
      continue-on-error: true
      uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
      with:
        name: ${{ steps.names.outputs.artifact }}
        path: |
          ${{ runner.temp }}/fuzzfarm/kept
          ${{ runner.temp }}/fuzzfarm/reports
        if-no-files-found: ignore
        overwrite: true

    # GitHub Enterprise Server rejects every upload, so a job whose state is in the cache passes.
    - name: Report a failed upload
      id: unsaved
      if: always() && steps.upload.outcome == 'failure'
      shell: bash
      env:
        IS_ONLY_COPY: ${{ inputs.mode == 'merge' || (inputs.corpus == 'artifact' && steps.farm.outputs.mode == 'hunt') }}
        CODE: ${{ steps.farm.outputs.code }}
      run: |
        level=warning message="The artifact was not uploaded, so the reports of this job cannot be downloaded."
        if [ "$IS_ONLY_COPY" = true ]; then
          level=error message="The artifact was not uploaded, so the results of this job are lost. Check the storage quota, and run the job again."
          if [ "$CODE" = 0 ]; then echo code=4 >>"$GITHUB_OUTPUT"; fi
        fi
        echo "::$level::$message"
        printf '\n**%s**\n' "$message" >>"$GITHUB_STEP_SUMMARY"

    # An entry cannot be replaced, so a build that failed halfway is not saved.
    - name: Save the results of cargo and go to the cache
      if: steps.lookup.outputs.builds-key && !steps.builds.outputs.cache-matched-key && steps.farm.outputs.mode == 'hunt' && (steps.farm.outputs.code == '0' || steps.farm.outputs.code == '1')
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/build-cache
        key: ${{ steps.lookup.outputs.builds-key }}

    - name: Save the programs of the base to the cache
      if: steps.lookup.outputs.bases-key && !steps.bases.outputs.cache-matched-key && steps.farm.outputs.has-bases
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/home/builds/bases
        key: ${{ steps.lookup.outputs.bases-key }}

    - name: Save the compiled and instrumented code to the cache
      if: steps.lookup.outputs.code-key && steps.code.outputs.cache-matched-key != steps.lookup.outputs.code-key && steps.farm.outputs.mode == 'hunt' && (steps.farm.outputs.code == '0' || steps.farm.outputs.code == '1')
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/code-cache
        key: ${{ steps.lookup.outputs.code-key }}

    - name: Fail the job if fuzzfarm failed
      if: always()
      shell: bash
      env:
        CODE: ${{ steps.unsaved.outputs.code || steps.farm.outputs.code || steps.lookup.outputs.code }}
        ISSUES: ${{ steps.issues.outputs.code }}
      run: test "${ISSUES:-0}" = 0 && exit "${CODE:-1}"
