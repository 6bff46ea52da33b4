#!/bin/sh
# Builds the Dockerfile, and saves the image `localhost/quorate` as an archive. It uses Docker if
# that runs. Otherwise Podman builds it without a network, and a stand-in replaces the base image:
# Node.js from conda-forge, with the shell and the basic programs of this machine. The variable
# BASE_IMAGE_STAND_IN in the image then tells the tests so.
#
# Usage: sh test/containers/image.sh ARCHIVE
set -eu

archive=$(realpath "$1")
if docker info >/dev/null 2>&1; then
  docker build --tag localhost/quorate .
  exec docker save --output "$archive" localhost/quorate
fi

here=$(dirname "$(realpath "$0")")
node=${TOOLS:-${TMPDIR:-/tmp}/quorate-tools}-node
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM HUP

# Puts the files of the stand-in into the current directory.
create_stand_in() {
  mkdir -p usr/bin usr/lib usr/lib64 usr/local etc root
  mkdir -m 1777 tmp
  ln -s usr/bin usr/lib usr/lib64 .
  files=$(dpkg --listfiles dash bash coreutils | grep -E '^(/usr)?/bin/.')
  # Addons of Node.js expect these libraries, which the real base image has too.
  files="$files $(dpkg --listfiles libc6 libgcc-s1 libstdc++6 | grep -E 'gnu/[^/]*\.so')"
  # shellcheck disable=SC2086 # One argument for each file.
  libraries=$(ldd $files 2>&1 | grep -oE '\s/(usr/)?lib\S*' | sort -u)
  for file in $files $libraries; do install -D "$file" ".$file"; done
  cp -a "$node/bin" "$node/lib" usr/local
  printf 'root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/tmp:/bin/sh\n' >etc/passwd
  printf 'root:x:0:\nnode:x:1000:\n' >etc/group
}

# Downloads what the two calls of npm in the Dockerfile need.
fill_npm_cache() {
  export PATH="$node/bin:$PATH" npm_config_cache="$work/npm" npm_config_loglevel=error
  npm ci --ignore-scripts --include-workspace-root --workspace bin/packages/library
  addon=$(node -p "const name = '@lmdb/lmdb-linux-' + process.arch;
    name + '@' + require('./package.json').optionalDependencies[name]")
  npm install --global --prefix "$work/addon" "$addon"
}

mkdir "$work/base" "$work/source"
git ls-files -z | tar --create --null --files-from - | tar --extract --directory "$work/source"
cp -a "$work/source" "$work/scratch"
(cd "$work/scratch" && fill_npm_cache)
(cd "$work/base" && create_stand_in)

base=$(sed -n 's/^FROM \([^ ]*\)$/\1/p' Dockerfile)
packages=$(npm config get registry)
export archive base packages work
# shellcheck disable=SC2016 # The inner shell replaces the variables.
sh "$here/sandbox.sh" sh "$here/podman.sh" "$work" sh -ec '
  tar --create --directory "$work/base" . | podman import --quiet \
    --change "ENV PATH=/usr/local/bin:/usr/bin" --change "ENV BASE_IMAGE_STAND_IN=$base" \
    --change "ENV npm_config_cache=/tmp/npm" --change "ENV npm_config_offline=true" \
    --change "ENV npm_config_registry=$packages" - "localhost/$base"
  podman build --format docker --layers=false --pull=never --network none \
    --volume "$work/npm:/tmp/npm" --tag localhost/quorate "$work/source"
  podman save --quiet --output "$archive" localhost/quorate'
