#!/bin/sh
# Unpacks etcd, etcdctl and etcdutl of a Debian release into a folder, also on an older Debian.
# Usage: install-etcd.sh RELEASE FOLDER
set -eu
release=$1
folder=$2

. "$(dirname "$0")/debian-release.sh"
release_apt download etcd-server etcd-client
for package in ./*.deb; do dpkg-deb --extract "$package" files; done
files/usr/bin/etcd --version | head -n 1
mkdir -p "$folder"
cp files/usr/bin/etcd files/usr/bin/etcdctl files/usr/bin/etcdutl "$folder"
