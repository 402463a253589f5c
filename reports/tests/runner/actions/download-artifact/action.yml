name: download-artifact
description: Stands in for actions/download-artifact.
inputs:
  name: {}
  pattern: {default: "*"}
  path: {default: "."}
  merge-multiple: {default: "false"}
  run-id: {}
  github-token: {}
runs: {using: node20, main: main.js}
