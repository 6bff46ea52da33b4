#!/bin/sh
# Installs what tests and benchmarks need besides Node.js, on Debian. It skips what is there, and
# fails if it cannot install something.
set -eu

usage() {
  cat <<'END'
Usage: bin/install-tools.sh GROUP ...

  tests        all that `make test-long` and .ci/run need, which is these groups:
    etcd         etcd, etcdctl and etcdutl, in an old and a new version
    zookeeper    ZooKeeper, Java, and the client kazoo
    grpc         gRPC for Python and Go
    minio        MinIO, for backups to S3; needs micromamba
    chromium     the browser for the console
    firefox      a second one
    prometheus   promtool, for the alert rules
    helm         Helm, for the chart; needs micromamba
    actionlint   for the workflows of GitHub; needs micromamba
    lab          ip, tc, nsenter, iptables, mkfs.ext4, ...
    shells       bash, zsh and fish, for completion
    system       openssl, curl, script, unshare, lsof, perl, python3, systemd-analyze, libfaketime and dpkg-dev
  outside      etcd's client for Go and kazoo, for `make lab SCENARIO=outside`
  bench        etcd, ZooKeeper, Serf, Redis, NATS, gnuplot and Kubernetes' API server
  compat       the clients and programs of `make compat`; also needs micromamba and npm
  podman       Podman, Compose and Node.js, for test/containers without Docker; needs micromamba
  kubelet      Kubernetes, containerd, CoreDNS and Helm, for test/containers; needs micromamba

Debian's packages are installed with apt-get, through sudo unless you are root. Other versions go
to ~/.cache/quorate. Programs from conda-forge go to $TOOLS, by default quorate-tools in the
temporary directory, because other users must be able to run them.
END
}

repository=$(cd "$(dirname "$0")/.." && pwd)
cache=$HOME/.cache/quorate
tools=${TOOLS:-${TMPDIR:-/tmp}/quorate-tools}

fail() {
  echo "install-tools: $*" >&2
  exit 1
}

system_apt() {
  if [ "$(id -u)" = 0 ]; then
    DEBIAN_FRONTEND=noninteractive apt-get "$@"
  else
    command -v sudo >/dev/null || fail "there is no sudo; as root, run: apt-get $*"
    sudo DEBIAN_FRONTEND=noninteractive apt-get "$@"
  fi
}

# The lists of packages may be missing or old.
update_lists() {
  [ -e "$work/updated" ] || system_apt update -qq
  : >"$work/updated"
}

# packages NAME ...: installs those that are missing.
packages() {
  missing=
  for package; do
    status=$(dpkg-query --show --showformat '${db:Status-Status}' "$package" 2>&1) || status=
    [ "$status" = installed ] || missing="$missing $package"
  done
  [ -n "$missing" ] || return 0
  echo "installing$missing"
  update_lists
  # shellcheck disable=SC2086 # One argument for each package.
  system_apt install -y -qq --no-install-recommends $missing >/dev/null
}

# once DIRECTORY COMMAND ...: unless DIRECTORY exists, runs COMMAND in an empty directory, and moves
# what it has put into `files` there. So an installation that fails leaves nothing behind.
once() {
  target=$1
  shift
  [ ! -d "$target" ] || return 0
  echo "installing $target"
  update_lists
  cd "$(mktemp -d "$work/XXXXXX")"
  mkdir files
  "$@"
  mkdir -p "$(dirname "$target")"
  mv files "$target"
}

# use_release NAME deb|deb-src: lets `release_apt` download from that release of Debian, also on an older one.
# It uses the mirror that this machine uses, and changes only the current directory.
use_release() {
  # shellcheck disable=SC2016 # apt replaces REPO_URI.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
  [ -n "$mirror" ] || fail "apt knows no mirror of Debian: add one to its sources"
  mkdir -p lists/partial cache/archives/partial none
  : >status
  echo "$2 [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >sources.list
  release_apt update
}

release_apt() {
  apt-get -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o "Dir::Etc::SourceParts=$PWD/none" \
    -o "Dir::State::Lists=$PWD/lists" -o "Dir::State::Status=$PWD/status" -o "Dir::Cache=$PWD/cache" \
    -o Acquire::Languages=none -o "APT::Sandbox::User=$(id -un)" "$@"
}

# unpack_package NAME: for a package whose installation would start a server, or remove Docker.
unpack_package() {
  apt-get download -qq -o "APT::Sandbox::User=$(id -un)" "$1"
  dpkg-deb --extract "$1"_*.deb files
}

# unpack_etcd_of RELEASE. It is called in a condition, where `set -e` does not apply.
unpack_etcd_of() {
  use_release "$1" deb && rm -f ./*.deb && release_apt download etcd-server etcd-client &&
    dpkg-deb --extract etcd-server_*.deb "$1" && dpkg-deb --extract etcd-client_*.deb "$1" &&
    "$1/usr/bin/etcd" --version >/dev/null &&
    cp "$1/usr/bin/etcd" "$1/usr/bin/etcdctl" "$1/usr/bin/etcdutl" files
}

# Debian 12 has etcd 3.4. Tests prefer the newest one that runs here.
unpack_etcd() {
  unpack_etcd_of forky || unpack_etcd_of trixie
}

# Go, the source of etcd with its client and its tests, and the tests of Python's etcd3. The release
# is fixed, because test/compat/go/integration must fit these tests.
unpack_etcd_clients() {
  use_release trixie deb
  release_apt install --download-only --no-install-recommends golang-1.24-go \
    golang-etcd-server-dev golang-github-stretchr-testify-dev
  for package in cache/archives/golang-*.deb; do dpkg-deb --extract "$package" files; done
  use_release trixie deb-src
  release_apt source --download-only python-etcd3
  tar -xf python-etcd3_*.orig.tar.*
  mv python-etcd3-*/ files/python-etcd3
}

# unpack_from_forky PACKAGE: benchmarks compare with newer versions than the system may have.
unpack_from_forky() {
  use_release forky deb
  release_apt download "$1"
  dpkg-deb --extract "$1"_*.deb files
}

# Curator with its compiled tests. Their class path names the place where they will be.
build_curator() {
  use_release trixie deb-src
  # Only the authors' archive is needed.
  address=$(release_apt source --print-uris apache-curator | grep -o "[^']*\.orig\.tar\.[gx]z'" | tr -d "'")
  /usr/lib/apt/apt-helper -qq -o "APT::Sandbox::User=$(id -un)" download-file "$address" "$PWD/archive"
  tar -xf archive -C files --strip-components 1
  jars=$target/classes:$target/curator-framework/src/test/resources
  for name in zookeeper guava slf4j-api slf4j-nop jackson-core jackson-databind jackson-annotations \
    jackson-dataformat-yaml snakeyaml commons-math assertj-core byte-buddy junit-jupiter-api \
    junit-jupiter-engine junit-jupiter-params junit-platform-commons junit-platform-console \
    junit-platform-engine junit-platform-launcher junit-platform-reporting opentest4j apiguardian-api \
    picocli univocity-parsers open-test-reporting-events open-test-reporting-schema; do
    jars=$jars:/usr/share/java/$name.jar
  done
  # These two files run inside ZooKeeper's server.
  find files/curator-client/src files/curator-framework/src files/curator-recipes/src \
    files/curator-test/src/main -name '*.java' \
    ! -name ChaosMonkeyCnxnFactory.java ! -name TestLeaderSelectorEdges.java >files/files
  javac -nowarn -proc:none -d files/classes -cp "$jars" @files/files \
    "$repository/test/compat/zookeeper/Awaitility.java"
  printf %s "$jars" >files/classpath
}

# conda_forge DIRECTORY PROGRAM PACKAGE ...: installs the packages, unless the program is there.
conda_forge() {
  prefix=$1
  [ ! -e "$prefix/bin/$2" ] || return 0
  shift 2
  command -v micromamba >/dev/null || fail "install micromamba: it fetches $*"
  micromamba create -y -q -p "$prefix" -c conda-forge "$@"
}

install_etcd_programs() {
  conda_forge "$tools" kube-apiserver kubernetes-server kubernetes-client traefik coredns postgresql
}

install_etcd_clients() {
  install_etcd_programs
  packages patroni python3-etcd python3-etcd3 python3-etcd3gw python3-futurist python3-hypothesis \
    python3-mock python3-oslotest python3-pytest
  once "$cache/clients" unpack_etcd_clients
  [ -d "$cache/clients/node_modules/etcd3" ] ||
    npm install --prefix "$cache/clients" --ignore-scripts --no-audit --no-fund --loglevel=error etcd3@1.1.2
}

install_zookeeper_clients() {
  conda_forge "$tools-solr" solr apache-solr=10.0.0
  packages clickhouse-common python3-pytest python3-mock python3-objgraph default-jdk-headless \
    junit5 libguava-java libassertj-core-java libcommons-math-java libjackson2-dataformat-yaml \
    libjackson2-databind-java autoconf automake libtool pkg-config
  once "$cache/zookeeper/curator" build_curator
  once "$cache/zookeeper/clickhouse" unpack_package clickhouse-server
  # Its script builds ZooKeeper's client in C.
  [ -d "$cache/zookeeper/node_modules/zookeeper/build" ] ||
    npm install --prefix "$cache/zookeeper" --no-audit --no-fund --loglevel=error zookeeper@7.4.2 ava@8.6.1
}

install_groups() {
  for group; do
    case $group in
    tests) install_groups etcd zookeeper grpc minio chromium firefox prometheus helm actionlint lab shells system ;;
    etcd)
      packages etcd-server etcd-client
      once "$cache/etcd" unpack_etcd
      ;;
    zookeeper) packages libzookeeper-java default-jre-headless python3-kazoo python3-pure-sasl ;;
    grpc)
      packages python3-grpcio python3-protobuf python3-pkg-resources golang-go \
        golang-google-grpc-dev golang-github-golang-protobuf-1-5-dev protobuf-compiler \
        protobuf-compiler-grpc protoc-gen-go protoc-gen-go-grpc
      ;;
    minio) conda_forge "$tools-minio" minio minio-server ;;
    chromium) packages chromium fonts-inter ;;
    firefox) packages firefox-esr ;;
    prometheus) once "$cache/prometheus" unpack_package prometheus ;;
    helm) conda_forge "$tools-helm" helm kubernetes-helm ;;
    actionlint) conda_forge "$tools-actionlint" actionlint actionlint shellcheck ;;
    lab) packages iproute2 util-linux mount e2fsprogs perl-base python3 iptables ;;
    shells) packages bash zsh fish ;;
    system) packages openssl curl tar bsdutils util-linux lsof procps perl-base python3 systemd libfaketime dpkg-dev ;;
    outside)
      install_groups lab system
      packages python3-kazoo
      once "$cache/clients" unpack_etcd_clients
      ;;
    bench)
      install_groups etcd zookeeper lab
      packages zookeeper gnuplot-nox serf redis-server nats-server openssl
      once "$cache/zookeeper-server" unpack_from_forky libzookeeper-java
      once "$cache/nats" unpack_from_forky nats-server
      install_etcd_programs
      ;;
    compat)
      install_groups etcd zookeeper grpc helm system
      install_etcd_clients
      install_zookeeper_clients
      ;;
    podman)
      packages podman netavark aardvark-dns catatonit iproute2 iptables
      once "$cache/runc" unpack_package runc
      conda_forge "$tools-compose" docker-compose docker-compose
      conda_forge "$tools-node" node "nodejs=$(node -p 'parseInt(process.versions.node)')"
      ;;
    kubelet)
      install_groups etcd helm
      packages containernetworking-plugins catatonit iproute2 iptables libseccomp2 openssl
      once "$cache/containerd" unpack_package containerd
      once "$cache/runc" unpack_package runc
      install_etcd_programs
      ;;
    *) fail "there is no group $group: see bin/install-tools.sh --help" ;;
    esac
  done
}

case ${1:-} in
-h | --help)
  usage
  exit
  ;;
'')
  usage >&2
  exit 2
  ;;
esac
command -v apt-get >/dev/null || fail "this needs Debian's apt-get; --help lists what to install by hand"
work=$(mktemp -d)
trap 'code=$?; rm -rf "$work"; [ $code = 0 ] || echo "install-tools: could not install: $*" >&2' EXIT
install_groups "$@"
echo "installed: $*"
