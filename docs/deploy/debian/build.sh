#!/bin/sh
# Builds the Debian package from the files of the npm package, and the Node.js that runs this build.
# `make deb` runs this.
#
# Usage: build.sh [DIRECTORY], by default dist
set -eu
cd "$(dirname "$0")/../../.."

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
chmod 755 "$tree"
umask 022

program=$tree/usr/lib/quorate
doc=$tree/usr/share/doc/quorate
mkdir -p "$program" "$doc" "$tree/usr/bin" "$tree/etc/quorate" "$tree/DEBIAN"
packed=$(npm pack --silent --ignore-scripts --pack-destination "$tree")
tar -xzf "$tree/$packed" -C "$program" --strip-components=1
rm "$tree/$packed"
mv "$program/docs" "$program/CHANGELOG.md" "$program/README.md" "$program/SECURITY.md" "$doc"
mv "$program/LICENSE" "$doc/copyright"
# The storage engine that works on this machine: the prebuilt one, or one that make has compiled.
architecture=$(dpkg --print-architecture)
engine=node_modules/@lmdb/lmdb-linux-$(node -p process.arch)
addon=$(node -e "import('./dist/core/storage/store/addon-path.js').then((m) => console.log(m.addonPath()))")
install -D -m 644 -t "$program/$engine" "$engine/package.json"
install -m 644 "$addon" "$program/$engine/node.napi.glibc.node"

# Debian's Node.js is too old. Child processes use the same file as their parent, not the PATH.
node=$(node -p process.execPath)
install -m 755 "$node" "$program/node"
sed -i '1c#!/usr/lib/quorate/node' "$program/bin/quorate.js"
# Not every installation of Node.js keeps its licence. Our copy only omits the part for npm.
license=${node%/bin/*}/LICENSE
grep -qs '^Node.js is licensed' "$license" || license=bin/node-license.txt
install -m 644 "$license" "$doc/copyright.node"
ln -s ../lib/quorate/bin/quorate.js "$tree/usr/bin/quorate"

install -D -m 644 docs/deploy/quorate.service "$tree/usr/lib/systemd/system/quorate.service"
install -m 644 docs/deploy/debian/server.yaml "$tree/etc/quorate/server.yaml"
complete() {
  mkdir -p "$tree/usr/share/$2"
  node bin/quorate.js completion "$1" >"$tree/usr/share/$2/$3"
}
complete bash bash-completion/completions quorate
complete zsh zsh/vendor-completions _quorate
complete fish fish/vendor_completions.d quorate.fish

# This fails if a file needs a library that belongs to no package. It insists on a control file.
install -D /dev/null "$tree/debian/control"
libraries=$(cd "$tree" && dpkg-shlibdeps -O "$program/node" "$program/$engine"/*.node) || {
  echo "the package needs dpkg-dev, and a Node.js that uses only Debian's libraries, as that of nodejs.org" >&2
  exit 1
}
rm -r "$tree/debian"

# The tilde sorts a version in development before the release.
version=$(node -p "require('./package.json').version.replace('-', '~')")
sed -e "s/@VERSION@/$version/; s/@ARCHITECTURE@/$architecture/; s/@NODE@/$(node --version)/" \
  -e "s/@LIBRARIES@/${libraries#*=}/" docs/deploy/debian/control >"$tree/DEBIAN/control"
echo /etc/quorate/server.yaml >"$tree/DEBIAN/conffiles"
for script in postinst prerm postrm; do
  install -m 755 "docs/deploy/debian/$script" "$tree/DEBIAN/$script"
done
dpkg-deb --root-owner-group --build "$tree" "${1:-dist}/quorate_${version}_$architecture.deb"
