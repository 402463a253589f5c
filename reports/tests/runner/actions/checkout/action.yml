name: checkout
description: Stands in for actions/checkout.
inputs:
  fetch-depth: {default: "1"}
runs: {using: node20, main: main.js}
