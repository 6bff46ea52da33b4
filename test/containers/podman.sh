#!/bin/sh
# Runs a command with a new, empty Podman, which also answers Docker's API. It needs sandbox.sh.
#
# Usage: sh test/containers/sandbox.sh sh test/containers/podman.sh DIRECTORY COMMAND ...
#   DIRECTORY  takes the images and the volumes
set -eu

[ $PPID = 1 ] || { echo "$0 must be started by sandbox.sh" >&2; exit 2; }
store=$(mktemp -d "$1/podman-XXXXXX")
shift

# Without these hierarchies, containers stay within the limits of the caller.
for name in memory cpu; do
  ! mountpoint --quiet /sys/fs/cgroup/$name || umount /sys/fs/cgroup/$name
done

export CONTAINERS_STORAGE_CONF=/run/storage.conf CONTAINERS_CONF=/run/containers.conf
cat >$CONTAINERS_STORAGE_CONF <<END
[storage]
driver = "overlay"
graphroot = "$store"
runroot = "/run/containers/storage"
END
# crun refuses a machine that has both versions of control groups.
cat >$CONTAINERS_CONF <<END
[containers]
log_driver = "k8s-file"
default_ulimits = []
[engine]
runtime = "$HOME/.cache/quorate/runc/usr/sbin/runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
compat_api_enforce_docker_hub = false
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
END

# Podman leaves the health checks to the timers of systemd, which the sandbox does not have.
check_health() {
  while sleep 3; do
    for container in $(podman ps --quiet --filter health=starting --filter status=running); do
      podman healthcheck run "$container" || true
    done
  done
}

export DOCKER_HOST=unix:///run/podman.sock
podman --log-level fatal system service --time 0 $DOCKER_HOST &
timeout 60 sh -c 'until [ -S /run/podman.sock ]; do sleep 0.1; done'
check_health >/dev/null 2>&1 &
exec "$@"
