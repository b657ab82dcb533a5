# Runs the steps of .ci/run in parallel, one job for each. The jobs use the oldest supported Node.js, and the
# lts-* steps repeat both Jest tiers on the release that the image ships. The weekly run includes the extended lane.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:
    inputs:
      extended:
        description: Also run the extended lane
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        env:
          MORE: ${{ (github.event_name == 'schedule' || inputs.extended) && 'extended' || 'lts-*' }}
        run: |
          steps=$(.ci/run --list --json jest timed untimed background "$MORE")
          echo "steps=$steps" >>"$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.step }}
    needs: plan
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.plan.outputs.steps) }}
    # The suites need root on Debian. Some mount loop devices, and create network namespaces and cgroups.
    container:
      image: node:20-bookworm
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility suites take earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory '*'
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          cache-dependency-path: '**/go.sum'
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Run the step
        env:
          STEP: ${{ matrix.step }}
        run: .ci/run "$STEP"

  # One status for branch protection, whatever the steps are.
  passed:
    needs: step
    if: always()
    runs-on: ubuntu-24.04
    steps:
      - env:
          RESULT: ${{ needs.step.result }}
        run: test "$RESULT" = success
