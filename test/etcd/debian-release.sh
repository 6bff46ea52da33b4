# For `. debian-release.sh`: lets `release_apt` download the packages of Debian's $release, also on an
# older Debian. It uses the mirror that this machine uses, and changes nothing in the system.
# Afterwards the shell is in a temporary folder. $kinds is "deb" by default.
# shellcheck shell=sh disable=SC2016,SC2154 # apt replaces REPO_URI. The caller sets the release.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
[ -n "$mirror" ] || { echo "apt knows no mirror of Debian: run apt-get update" >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work" || exit 1
mkdir -p lists/partial cache/archives/partial none
: >status
for kind in ${kinds:-deb}; do
  echo "$kind [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $release main"
done >sources.list
release_apt() {
  apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o "Dir::Etc::SourceParts=$work/none" \
    -o "Dir::State::Lists=$work/lists" -o "Dir::State::Status=$work/status" -o "Dir::Cache=$work/cache" \
    -o Acquire::Languages=none -o "APT::Sandbox::User=$(id -un)" "$@"
}
release_apt update
