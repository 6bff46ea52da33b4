#!/bin/sh
# Unpacks from Debian 13 into a folder: Go, the source of etcd with its client and its tests, and the
# tests of Python's etcd3. The release is fixed, because go/integration must fit these tests.
# Usage: install-clients.sh FOLDER
set -eu
folder=$1
release=trixie
kinds='deb deb-src'
. "$(dirname "$0")/../etcd/debian-release.sh"

release_apt install --download-only --no-install-recommends golang-1.24-go golang-etcd-server-dev \
  golang-github-stretchr-testify-dev
mkdir -p "$folder"
for package in cache/archives/golang-*.deb; do dpkg-deb --extract "$package" "$folder"; done

release_apt source --download-only python-etcd3
tar -xf python-etcd3_*.orig.tar.*
mv python-etcd3-*/ "$folder/python-etcd3"
