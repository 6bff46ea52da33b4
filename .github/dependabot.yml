version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /docs/site/vitepress]
    schedule:
      interval: weekly
    # Most malicious releases are withdrawn within days.
    cooldown:
      default-days: 7
    groups:
      # The packages of each group only work in matching versions.
      libp2p:
        patterns: [libp2p, '@libp2p/*', '@chainsafe/*', '@multiformats/*', uint8arraylist]
      lmdb:
        patterns: [lmdb, '@lmdb/*']
      aws:
        patterns: ['@aws-sdk/*', '@smithy/*']
      opentelemetry:
        patterns: ['@opentelemetry/*']
    ignore:
      # The types must be those of the oldest Node.js that we support.
      - dependency-name: '@types/node'
        update-types: [version-update:semver-major]
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/prepare]
    schedule:
      interval: weekly
  - package-ecosystem: docker
    directory: /
    schedule:
      interval: weekly
