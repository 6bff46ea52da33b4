#!/bin/sh
# Unpacks etcd, etcdctl and etcdutl of a Debian release into a folder, also on an older Debian.
# It uses the mirror that this machine uses, and changes nothing in the system.
# Usage: install-etcd.sh RELEASE FOLDER
set -eu
release=$1
folder=$2

# shellcheck disable=SC2016 # apt replaces this variable.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
[ -n "$mirror" ] || { echo "apt knows no mirror of Debian: run apt-get update" >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial cache none
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $release main" >sources.list
set -- -qq -o "Dir::Etc::SourceList=$work/sources.list" -o "Dir::Etc::SourceParts=$work/none" \
  -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work/cache" -o Acquire::Languages=none \
  -o "APT::Sandbox::User=$(id -un)"
apt-get "$@" update
apt-get "$@" download etcd-server etcd-client
for package in ./*.deb; do dpkg-deb --extract "$package" files; done
files/usr/bin/etcd --version | head -n 1
mkdir -p "$folder"
cp files/usr/bin/etcd files/usr/bin/etcdctl files/usr/bin/etcdutl "$folder"
