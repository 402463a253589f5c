name: nightly

on:
  schedule:
    - cron: "23 4 * * *" # GitHub's runners are busiest at the start of an hour
  workflow_dispatch:
    inputs:
      scale:
        description: Multiply time budgets and test sizes by this factor
        default: "1"

permissions: {}

concurrency: nightly

env:
  FUZZ_DECISIONS: reports/findings/accepted

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
    outputs:
      jobs: ${{ steps.plan.outputs.matrix }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: plan
        uses: ./
        with:
          mode: plan
          select: --scale ${{ inputs.scale || '1' }}

  job:
    name: job (${{ matrix.name }})
    needs: plan
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.timeout_minutes }}
    permissions:
      contents: read
      actions: read
    strategy:
      fail-fast: false
      matrix: ${{ fromJSON(needs.plan.outputs.jobs) }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Allow the namespaces that checks of clusters create
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: |
          sudo apt-get update -qq
          sudo apt-get install -qq --no-install-recommends redis-server mariadb-server haproxy
      - uses: ./
        with:
          mode: hunt
          select: ${{ matrix.select }}
          minutes: ${{ matrix.minutes }}
          name: ${{ matrix.name }}

  macos:
    name: release on macOS
    runs-on: macos-latest
    timeout-minutes: 60
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./
        with:
          mode: release
          name: release-macos

  merge:
    needs: [plan, job]
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      actions: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./
        with:
          mode: merge
          name: night
          jobs: ${{ needs.plan.outputs.jobs }}

  publish:
    needs: [plan, merge]
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      actions: read
      issues: write
      security-events: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./
        with:
          mode: publish
          jobs: ${{ needs.plan.outputs.jobs }}
