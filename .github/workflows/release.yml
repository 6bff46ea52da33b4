# docs/dev/releases.md lists the settings that this needs.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

env:
  TAG: ${{ github.ref_name }}

jobs:
  build:
    strategy:
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 30
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: bin/install-tools.sh helm
      - run: make audit release
      - run: make test ONLY=process/package
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.machine }}
          path: dist/release

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
      packages: write
      # npm takes this instead of a token.
      id-token: write
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: package.json
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - uses: actions/download-artifact@v8
        with:
          pattern: ubuntu-*
          path: dist

      - name: Add the Debian package for arm64 to the files of x64
        run: |
          mv dist/ubuntu-24.04 dist/release
          mv dist/ubuntu-24.04-arm/*.deb* dist/release
          cd dist/release
          sha256sum quorate* >SHA256SUMS

      - name: Publish the image and the chart
        env:
          LOGIN: ${{ secrets.REGISTRY_USER || github.actor }}
          TOKEN: ${{ secrets.REGISTRY_TOKEN || github.token }}
        run: |
          : "${IMAGE:?set this variable of the repository}"
          printf %s "$TOKEN" | docker login "${IMAGE%%/*}" --username "$LOGIN" --password-stdin
          docker buildx build --platform linux/amd64,linux/arm64 --sbom true --tag "$IMAGE:${TAG#v}" --push .
          helm push "dist/release/quorate-chart-${TAG#v}.tgz" "oci://${IMAGE%/*}/charts"

      - name: Publish the npm package
        run: |
          case $TAG in *-*) channel=next ;; *) channel=latest ;; esac
          # A job that has failed later can be run again, but npm takes each version only once.
          if [ -z "$(npm view "quorate@${TAG#v}" version 2>/dev/null)" ]; then
            npm publish "./dist/release/quorate-${TAG#v}.tgz" --tag "$channel"
          fi

      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk -v head="## [${TAG#v}]" '/^## / { isOurs = index($0, head) == 1; next } isOurs' CHANGELOG.md >dist/notes.md
          case $TAG in *-*) isEarly=true ;; *) isEarly=false ;; esac
          gh release create "$TAG" --verify-tag --prerelease="$isEarly" --notes-file dist/notes.md dist/release/*
