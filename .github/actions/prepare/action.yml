name: Prepare
description: Makes a container of Debian ready for bin/install-tools.sh
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    # The clone belongs to the user of the host. Tests clone it again.
    - run: chown -R "$(id -u)" .
      shell: bash
