name: cache/restore
description: Stands in for actions/cache/restore.
inputs:
  path: {}
  key: {}
  restore-keys: {}
runs: {using: node20, main: main.js}
