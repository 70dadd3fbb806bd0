# Runs .ci/run and every deep group each night, the groups with new seeds.
# The variable SHOAL_SHARED_URL names a .tar.gz of the test data (docs/internals/TESTING.md). Without it, the groups that read it fail.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  groups:
    runs-on: ubuntu-24.04
    outputs:
      commands: ${{ steps.list.outputs.commands }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: |
          commands=$(./shoal test --deep --list | jq -cnR '[".ci/run", (inputs | "./shoal test --deep " + split(" ")[0])]')
          echo "commands=$commands" >>"$GITHUB_OUTPUT"

  test:
    needs: groups
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        command: ${{ fromJSON(needs.groups.outputs.commands) }}
    runs-on: ubuntu-24.04
    container:
      image: node:26-bookworm
      options: --privileged --init # The tests make network namespaces and mounts.
    env:
      SHOAL_INSTALL: "yes"
      SHOAL_SHARED_URL: ${{ vars.SHOAL_SHARED_URL }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Earlier releases are built from the history.
      - run: git config --global --add safe.directory '*'
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - uses: actions/setup-python@v6 # It reads .python-version.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - if: env.SHOAL_SHARED_URL != ''
        run: mkdir ../shared && curl -fsSL "$SHOAL_SHARED_URL" | tar -xzf - -C ../shared
      - run: ${{ matrix.command }}
