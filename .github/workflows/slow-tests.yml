name: slow-tests

on:
  schedule:
    - cron: "41 2 * * *"
  workflow_dispatch:

permissions: {}

concurrency: slow-tests

jobs:
  test:
    name: ${{ matrix.folder }} (${{ matrix.only || 'all' }})
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        include: # each test that is marked `nightly` belongs to exactly one piece
          - { folder: harness, only: test_distributed }
          - { folder: harness, only: not test_distributed }
          - { folder: reports, only: (test_action or runner) }
          - { folder: reports, only: not (test_action or runner) }
          - { folder: targets, only: cluster }
          - { folder: targets, only: not cluster }
          - { folder: triage, only: "" }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Allow the namespaces that tests of clusters, workflows and the sandbox create
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: pipx install 'uv>=0.9,<1'
      - env:
          FOLDER: ${{ matrix.folder }}
          ONLY: ${{ matrix.only }}
        run: |
          uv python install 3.11 # old releases of the subjects have no wheels for later versions
          PYTHON=$(uv python find 3.11) .ci/run -m nightly "$FOLDER" -k "$ONLY"

  versions:
    name: ${{ matrix.dependencies }} dependencies
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        dependencies: [newest, oldest]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Allow the namespaces that tests of clusters, workflows and the sandbox create
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: pipx install 'uv>=0.9,<1'
      - env:
          DEPENDENCIES: ${{ matrix.dependencies }}
        run: |
          uv python install 3.11 # the oldest versions have no wheels for later ones
          PYTHON=$(uv python find 3.11) .ci/run -m 'not nightly' -n 4

  explore:
    name: other examples
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Allow the namespaces that tests of clusters and of the sandbox create
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: pipx install 'uv>=0.9,<1'
      - run: .ci/run -m 'hypothesis and not nightly' --explore --hypothesis-seed "$GITHUB_RUN_NUMBER"
