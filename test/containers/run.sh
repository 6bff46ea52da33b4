#!/bin/sh
# Runs a test of the image: with Docker where that runs, and otherwise with Podman. All but
# `compose` with Docker need root and the tools of bin/install-tools.sh (docs/dev/testing.md).
#
# Usage: sh test/containers/run.sh compose|pods
#   IMAGE_ARCHIVE=FILE  takes this archive of image.sh, and saves the minutes of a build
set -eu

here=test/containers
case ${1:-} in
compose) ! docker info >/dev/null 2>&1 || exec node $here/compose.ts ;;
pods) ;;
*) echo "Usage: $0 compose|pods" >&2 && exit 2 ;;
esac

tools=${TOOLS:-${TMPDIR:-/tmp}/quorate-tools}
work=$(mktemp -d "${TMPDIR:-/tmp}/quorate-$1-XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM HUP
archive=${IMAGE_ARCHIVE:-$work/image.tar}
[ -n "${IMAGE_ARCHIVE:-}" ] || sh $here/image.sh "$archive"

if [ "$1" = compose ]; then
  export COMPOSE_FOR_PODMAN="$tools-compose/bin/docker-compose"
  # shellcheck disable=SC2016 # The inner shell replaces $0 and $@.
  sh $here/sandbox.sh sh $here/podman.sh "$work" \
    sh -ec 'podman load --quiet --input "$0"; exec "$@"' "$archive" \
    node $here/compose.ts
else
  cache=$HOME/.cache/quorate
  PATH=$cache/containerd/usr/bin:$cache/runc/usr/sbin:$PATH:$tools/bin
  sh $here/sandbox.sh sh $here/kubernetes.sh "$work" "$archive" \
    node $here/pods.ts "$work"
fi
