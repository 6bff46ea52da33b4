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
          - packages,executable,chart,kubernetes,pods
          - sim-entities
          - worlds-0
          - worlds-1
    runs-on: ubuntu-24.04
    container:
      image: node:26-bookworm
      # The step `pods` stores images in /tmp, and cannot do that on an overlay.
      options: --privileged --init --cgroupns=host --volume /tmp
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: make soak ONLY=${{ matrix.only }}
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: soak-${{ strategy.job-index }}
          path: soak

  # Docker is only outside of the container.
  containers:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: package.json
      - run: make soak ONLY=containers
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: soak-containers
          path: soak

  # This job fails unless each step has passed.
  report:
    needs: [steps, containers]
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: package.json
      - uses: actions/download-artifact@v8
        with:
          pattern: soak-*
          merge-multiple: true
          path: soak
      - run: make soak-report
      - if: always()
        run: cat soak/*/report.md >>"$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: report
          path: soak/*/report.md

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: package.json
      - run: make audit
