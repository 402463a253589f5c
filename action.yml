name: fuzzfarm
description: Fuzz your targets and Hypothesis tests, and keep the corpus and the crashes between runs.
branding: {icon: search, color: green}

inputs:
  select:
    description: Select the targets or tests to fuzz, with the arguments of `fuzz run`. An empty value selects the whole project.
    default: ""
  mode:
    description: "Choose what to do. `gate` checks a change, `hunt` fuzzes for new bugs, `merge` combines the results of a job matrix, and `publish` files issues. `release` builds your packages and installs them with each available Python version, and also works on macOS. `auto` means `gate` on pull requests and `hunt` otherwise."
    default: auto
  minutes:
    description: Fuzz for this many minutes in mode `hunt`.
    default: "5"
  with:
    description: Install these requirements in addition to the project. Separate them with spaces.
    default: ""
  corpus:
    description: "Store the corpus here between runs: `cache`, `artifact`, `none`, a folder, or `s3://BUCKET/PREFIX`."
    default: cache
  name:
    description: Use this name for the cache entry and the artifact. Give each job of a matrix a different name.
    default: all

  issues:
    description: "In mode `hunt`, also file issues for new crashes and close the issues of fixed bugs. This needs the `issues: write` permission."
    default: "false"
  public-key:
    description: Encrypt private crashes to this age public key, so that they can be kept in the cache and the artifact.
    default: ""

outputs:
  new-crashes:
    description: The number of new or regressed crashes.
    value: ${{ steps.farm.outputs.new-crashes }}
  corpus:
    description: "The state of the saved corpus: `restored`, `new` (no earlier corpus exists), `lost` (it could not be restored), `shrunk` (inputs are missing), or `none` (disabled)."
    value: ${{ steps.farm.outputs.corpus }}
  code:
    description: The exit code of fuzzfarm. docs/cli.md lists the codes.
    value: ${{ steps.farm.outputs.code }}
  home:
    description: The state directory, for running `triage` in later steps.
    value: ${{ steps.farm.outputs.home }}

runs:
  using: composite
  steps:
    # Scheduled events may not describe the repository. Asking here keeps the token away from the step that runs the project's code.
    - name: Look up the repository
      id: repository
      if: inputs.mode != 'release'
      shell: bash
      env:
        FUZZFARM_REPOSITORY_PRIVATE: ${{ github.event.repository.private }}
        FUZZFARM_DEFAULT_BRANCH: ${{ github.event.repository.default_branch }}
        GITHUB_TOKEN: ${{ github.token }}
      run: '"$GITHUB_ACTION_PATH/reports/action/start.sh" repository'

    - name: Restore the corpus and crashes from the cache
      id: cache
      if: inputs.corpus != 'artifact' && inputs.mode != 'publish' && inputs.mode != 'merge' && inputs.mode != 'release'
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/kept
        key: fuzzfarm-${{ inputs.name }}-${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: fuzzfarm-${{ inputs.name }}-

    - name: Find the artifact of an earlier run
      id: earlier
      if: inputs.mode != 'publish' && inputs.mode != 'merge' && inputs.mode != 'release' && !steps.cache.outputs.cache-matched-key
      shell: bash
      env:
        FUZZFARM_NAME: ${{ inputs.name }}
        FUZZFARM_WITH: ${{ inputs.with }}
        FUZZFARM_DEFAULT_BRANCH: ${{ steps.repository.outputs.default-branch }}
        FUZZFARM_PUBLIC_KEY: ${{ inputs.public-key }}
        FUZZFARM_REPOSITORY_PRIVATE: ${{ steps.repository.outputs.private }}
        GITHUB_TOKEN: ${{ github.token }}
      run: '"$GITHUB_ACTION_PATH/reports/action/start.sh" earlier'

    - name: Download the artifact of the earlier run
      if: steps.earlier.outputs.run-id
      continue-on-error: true
      uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      with:
        name: fuzzfarm-${{ inputs.name }}
        run-id: ${{ steps.earlier.outputs.run-id }}
        github-token: ${{ github.token }}
        path: ${{ runner.temp }}/fuzzfarm

    - name: Download the artifacts of this run's jobs
      if: inputs.mode == 'publish' || inputs.mode == 'merge'
      uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      with:
        pattern: fuzzfarm-*
        path: ${{ runner.temp }}/fuzzfarm/arrived

    - name: Run fuzzfarm
      id: farm
      shell: bash
      env:
        FUZZFARM_SELECT: ${{ inputs.select }}
        FUZZFARM_MODE: ${{ inputs.mode }}
        FUZZFARM_MINUTES: ${{ inputs.minutes }}
        FUZZFARM_WITH: ${{ inputs.with }}
        FUZZFARM_CORPUS: ${{ inputs.corpus }}
        FUZZFARM_NAME: ${{ inputs.name }}
        FUZZFARM_EARLIER: ${{ steps.earlier.outputs.earlier }}
        FUZZFARM_PUBLIC_KEY: ${{ inputs.public-key }}
        FUZZFARM_REPOSITORY_PRIVATE: ${{ steps.repository.outputs.private }}
        GITHUB_TOKEN: ${{ (inputs.mode == 'publish' || inputs.mode == 'merge') && github.token || '' }}
      run: '"$GITHUB_ACTION_PATH/reports/action/start.sh"'

    - name: Save the corpus and crashes to the cache
      if: always() && inputs.corpus != 'artifact' && steps.farm.outputs.changed == 'true'
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/fuzzfarm/kept
        key: fuzzfarm-${{ inputs.name }}-${{ github.run_id }}-${{ github.run_attempt }}

    - name: File issues
      id: issues
      if: always() && inputs.issues == 'true' && steps.farm.outputs.mode == 'hunt'
      shell: bash
      env:
        FUZZFARM_MODE: publish
        FUZZFARM_PUBLIC_KEY: ${{ inputs.public-key }}
        FUZZFARM_REPOSITORY_PRIVATE: ${{ steps.repository.outputs.private }}
        FUZZFARM_WITH: ${{ inputs.with }}
        GITHUB_TOKEN: ${{ github.token }}
      run: '"$GITHUB_ACTION_PATH/reports/action/start.sh"'

    - name: Upload the corpus, crashes and reports
      if: always() && inputs.mode != 'publish'
      continue-on-error: true
      uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
      with:
        name: fuzzfarm-${{ inputs.name }}
        path: |
          ${{ runner.temp }}/fuzzfarm/kept
          ${{ runner.temp }}/fuzzfarm/reports
        if-no-files-found: ignore
        overwrite: true

    - name: Fail the job if fuzzfarm failed
      if: always()
      shell: bash
      env:
        CODE: ${{ steps.farm.outputs.code }}
        ISSUES: ${{ steps.issues.outputs.code }}
      run: test "${ISSUES:-0}" = 0 && exit "${CODE:-1}"
