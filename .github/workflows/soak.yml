name: Soak

on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # A job may take six hours, so the steps are spread over several. test/soak/soak.test.ts checks
  # that none is missing.
  steps:
    strategy:
      fail-fast: false
      matrix:
        only:
          - code,tests
          - memory,outside
          - mutants
          - compat,like,lab
          - packages,executable,chart,kubernetes
          - worlds-0
          - worlds-1
    runs-on: ubuntu-24.04
    container:
      image: node:24-bookworm
      options: --privileged --init --cgroupns=host
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: make soak ONLY=${{ matrix.only }}
      - if: always()
        run: grep -hv '| not run |' soak/*/report.md >>"$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: soak-${{ strategy.job-index }}
          path: soak

  containers:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: make build
      - run: node --import tsx test/demo/compose-test.ts

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: make audit
