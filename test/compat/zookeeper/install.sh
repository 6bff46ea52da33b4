#!/bin/sh
# Puts into a folder: Curator with its compiled tests, from the sources of Debian 13; Debian's server
# of ClickHouse; and the package zookeeper of npm.
# Usage: install.sh FOLDER
set -eu
folder=$1
here=$(cd "$(dirname "$0")" && pwd)

if [ ! -e "$folder/curator/classpath" ]; then
  release=trixie
  kinds=deb-src
  . "$here/../../etcd/debian-release.sh"
  # Only the authors' archive is needed.
  address=$(release_apt source --print-uris apache-curator | grep -o "[^']*\.orig\.tar\.[gx]z'" | tr -d "'")
  /usr/lib/apt/apt-helper -qq -o "APT::Sandbox::User=$(id -un)" download-file "$address" "$PWD/archive"
  mkdir -p "$folder/curator"
  tar -xf archive -C "$folder/curator" --strip-components 1
  cd "$folder/curator"
  jars=$PWD/classes:$PWD/curator-framework/src/test/resources
  for name in zookeeper guava slf4j-api slf4j-nop jackson-core jackson-databind jackson-annotations \
    jackson-dataformat-yaml snakeyaml commons-math assertj-core byte-buddy junit-jupiter-api \
    junit-jupiter-engine junit-jupiter-params junit-platform-commons junit-platform-console \
    junit-platform-engine junit-platform-launcher junit-platform-reporting opentest4j apiguardian-api \
    picocli univocity-parsers open-test-reporting-events open-test-reporting-schema; do
    jars=$jars:/usr/share/java/$name.jar
  done
  # These two files run inside ZooKeeper's server.
  find curator-client/src curator-framework/src curator-recipes/src curator-test/src/main -name '*.java' \
    ! -name ChaosMonkeyCnxnFactory.java ! -name TestLeaderSelectorEdges.java >files
  javac -nowarn -proc:none -d classes -cp "$jars" @files "$here/Awaitility.java"
  printf %s "$jars" >classpath
fi

if [ ! -d "$folder/clickhouse" ]; then
  cd "$folder"
  apt-get download -qq -o "APT::Sandbox::User=$(id -un)" clickhouse-server
  dpkg-deb --extract clickhouse-server_*.deb clickhouse
  rm clickhouse-server_*.deb
fi

# Its script builds ZooKeeper's client in C.
[ -d "$folder/node_modules/zookeeper/build" ] ||
  npm install --prefix "$folder" --no-audit --no-fund --loglevel=error zookeeper@7.3.0 ava@6.4.1
