name: cache/save
description: Stands in for actions/cache/save.
inputs:
  path: {}
  key: {}
runs: {using: node20, main: main.js}
