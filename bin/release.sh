#!/bin/sh
# Builds the files of a release in dist/release (docs/dev/releases.md). `make release` runs this.
# With TAG, it first checks that this version can be published.
set -eu
cd "$(dirname "$0")/.."

fail() {
  echo "release: $*" >&2
  exit 1
}

version=$(node -p "require('./package.json').version")
chart=docs/deploy/helm
if [ -n "${TAG:-}" ]; then
  [ "$TAG" = "v$version" ] || fail "the tag is $TAG, but package.json has $version"
  grep -q "^## \[$version\] - [0-9]" CHANGELOG.md || fail "CHANGELOG.md needs a dated section for $version"
  grep -q '"repository":' package.json || fail "npm needs the field repository in package.json"
fi
for field in version appVersion; do
  grep -qxF "$field: $version" $chart/Chart.yaml || fail "set $field in $chart/Chart.yaml to $version"
done
command -v helm >/dev/null || fail "it needs Helm: bin/install-tools.sh helm"

out=dist/release
rm -rf $out dist/*.deb
mkdir $out
# Helm and npm choose the same name.
helm package $chart --destination $out >/dev/null
mv "$out/quorate-$version.tgz" "$out/quorate-chart-$version.tgz"
npm pack --silent --ignore-scripts --pack-destination $out >/dev/null
docs/deploy/debian/build.sh >/dev/null
# GitHub would replace a tilde in the name, and the checksum would then lack its file.
mv dist/*.deb "$out/quorate_${version}_$(dpkg --print-architecture).deb"
cp dist/program/packages.cdx.json "$out/quorate-$version.cdx.json"

cd $out
for file in *.tgz; do tar -tzf "$file" >"$file.contents.txt"; done
for file in *.deb; do dpkg-deb --contents "$file" >"$file.contents.txt"; done
sha256sum quorate* >SHA256SUMS
echo "in $out:"
ls -1
