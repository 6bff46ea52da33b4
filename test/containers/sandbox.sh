#!/bin/sh
# Runs a command as root in namespaces of its own, where it may start Podman or a kubelet. The
# command has no network but its own, and cannot change the settings of the kernel. When it ends,
# all its processes, mounts and control groups are gone.
#
# Usage: sh test/containers/sandbox.sh COMMAND ...
set -eu

# The hierarchies of control groups in which containers get groups. Those of memory and CPU are
# left out, so that containers stay within the limits of the caller. The only hierarchy of a machine
# with version 2 is left out too: the runtimes manage it themselves.
hierarchies() {
  findmnt --list --noheadings --types cgroup,cgroup2 --output TARGET |
    grep -Ev '/(memory|cpu|cpu,cpuacct|cgroup)$' || true
}

# Creates a group below that of this process in each hierarchy, and prints their paths.
create_groups() {
  for hierarchy in $(hierarchies); do
    parent=$(dirname "$(grep -rlsx --include=cgroup.procs $$ "$hierarchy")")
    mkdir "$parent/quorate-$$"
    # A new cpuset accepts no process until it has processors and memory.
    for file in cpuset.cpus cpuset.mems; do
      [ ! -e "$parent/$file" ] || cat "$parent/$file" >"$parent/quorate-$$/$file"
    done
    echo "$parent/quorate-$$"
  done
}

remove_groups() {
  for group in $groups; do find "$group" -depth -type d -delete; done
}

# Each group takes the place of its hierarchy, so that all groups of containers are below it.
enter_groups() {
  for group in $groups; do
    echo $$ >"$group/cgroup.procs"
    hierarchy=$(findmnt --noheadings --output TARGET --target "$group")
    # runc would take a hierarchy that is only covered for the one in use.
    aside=$(mktemp -d /run/group-XXXXXX)
    mount --bind "$group" "$aside"
    umount "$hierarchy"
    mount --bind "$aside" "$hierarchy"
    umount "$aside"
  done
}

# A kubelet would change these settings for the whole machine. It finds plain files with the values
# that it wants instead, and all other settings but those of the network are read-only.
protect_kernel() {
  for directory in /proc/sys/kernel /proc/sys/vm /proc/sys/fs; do
    mount --bind --options ro "$directory" "$directory"
  done
  for setting in kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1 vm/panic_on_oom=0 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp /run/setting-XXXXXX)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
}

if [ $$ = 1 ]; then
  ip link set lo up
  # The runtimes write to these directories. They are shared, so that containerd, which has a mount
  # namespace of its own, sees the volumes that the kubelet mounts.
  for directory in /run /dev/shm /var/lib /var/log /var/cache; do
    mount --types tmpfs --make-shared none "$directory"
  done
  enter_groups
  protect_kernel
  # As the first process, it collects the children that the runtimes leave behind.
  exec catatonit -- "$@"
fi

groups=$(create_groups)
export groups
trap remove_groups EXIT
# The shell waits for the command, which gets these signals too, and only then cleans up.
trap 'exit 130' INT TERM HUP
unshare --net --uts --ipc --pid --mount-proc --propagation private --kill-child sh "$0" "$@"
