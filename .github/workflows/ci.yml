name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions: {}

concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.sha }} # no push cancels another
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13", "3.14"]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Allow the namespaces that tests of clusters and of the sandbox create
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: pipx install 'uv>=0.9,<1'
      - env:
          VERSION: ${{ matrix.python }}
          OPTION: ${{ github.event_name == 'push' && matrix.python == '3.11' && '--all' || '' }}
        run: |
          uv python install "$VERSION"
          PYTHON=$(uv python find "$VERSION") .ci/run ${OPTION:+"$OPTION"}

  without-atheris:
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 10
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        include:
          - { machine: ubuntu-24.04, python: "3.15" }
          - { machine: ubuntu-24.04-arm, python: "3.13" }
    env:
      UV_PYTHON: ${{ matrix.python }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: pipx install 'uv>=0.9,<1'
      - run: uv run fuzz run resp@reference --executions 2000 # other subjects have known bugs
      - run: uv run --extra dev pytest harness/engines/atheris/tests/test_without_atheris.py

  portable:
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 45
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        machine: [macos-15, macos-15-intel, ubuntu-24.04]
    env:
      UV_PYTHON: "3.13"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: pipx install 'uv>=0.9,<1'
      - name: Run the Python routes without atheris and without the features of Linux
        run: >-
          uv run --extra dev --extra triage pytest -m '' -k portable
          reports/tests/journey harness/tests/test_portable.py targets/support/tests/test_platform.py

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: pipx install 'uv>=0.9,<1'
      - run: uv run fuzz run release:audit

  gate:
    if: github.event_name == 'pull_request'
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 30
    permissions:
      contents: read
      actions: read
    strategy:
      fail-fast: false
      matrix:
        machine: [ubuntu-24.04, ubuntu-26.04] # the second has uutils instead of GNU's coreutils
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Allow the namespaces that checks of clusters create
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - uses: ./
        with:
          name: ${{ matrix.machine }}
          # The executions are per check, and few because a harness change runs every check.
          # The base cannot be compared, because the fuzzfarm of the change would run it.
          select: --executions 200 --fail-on-old
