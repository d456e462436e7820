#!/bin/sh
# Installs one release of Shoal, and refuses any file whose checksum is not the one in this script.
# cluster/packaging/assemble writes the three values below.
set -eu

ADDRESS='@ADDRESS@'
VERSION='@VERSION@'
CHECKSUMS='@CHECKSUMS@'

USAGE="usage: sh install.sh [--prefix DIR] [--from URL]

Installs Shoal $VERSION: the Debian package where there is apt, and else the program in /usr/local/bin.

  --prefix DIR   install the program in DIR/bin, also where there is apt
  --from URL     download from this mirror; the checksums stay the same"

main() {
  prefix=
  while [ $# -gt 0 ]; do
    case $1 in
      --help | -h) echo "$USAGE" && return ;;
      --prefix) prefix=${2:-} ;;
      --from) ADDRESS=${2:-} ;;
      *) fail "unknown argument $1: see --help" ;;
    esac
    [ -n "${2:-}" ] || fail "$1 needs a value: see --help"
    shift 2
  done
  ADDRESS=${ADDRESS%/}
  for value in "$ADDRESS" "$VERSION" "$CHECKSUMS"; do
    case $value in
      '' | @*) fail "this is the template, without checksums: use the install.sh of a release" ;;
    esac
  done
  has sha256sum || fail "sha256sum is missing, so no download can be checked: install coreutils"
  has curl || has wget || fail "curl and wget are missing: install one of them"
  check_system

  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT TERM
  if [ -z "$prefix" ] && has apt-get && has dpkg; then
    install_package
  else
    install_tarball "${prefix:-/usr/local}"
  fi
}

# Sets `architecture`.
check_system() {
  case "$(uname -s) $(uname -m)" in
    'Linux x86_64') architecture=amd64 ;;
    'Linux aarch64') architecture=arm64 ;;
    *) fail "Shoal is for Linux on x86-64 and ARM64, and this is $(uname -s) on $(uname -m)" ;;
  esac
  glibc=$(getconf GNU_LIBC_VERSION 2> /dev/null) || glibc='another C library'
  case ${glibc#glibc } in
    2.3[4-9]* | 2.[4-9][0-9]* | [3-9]*) ;;
    *) fail "Shoal needs glibc 2.34 or newer, and this system has $glibc: use the container image" ;;
  esac
}

install_package() {
  file=shoal_$VERSION-1_$architecture.deb
  download "$file"
  # apt reads the file as a user of its own.
  chmod a+rX "$work" "$work/$file"
  # The standard input may be the rest of this script.
  # A new server's first updates often hold dpkg's lock.
  as_root apt-get -o DPkg::Lock::Timeout=600 install --yes "$work/$file" < /dev/null
  echo "Installed the package shoal $VERSION. Its service has its flags in /etc/default/shoal."
}

# install_tarball PREFIX
install_tarball() {
  name=shoal-$VERSION-linux-$architecture
  download "$name.tar.gz"
  tar -xzf "$work/$name.tar.gz" -C "$work"
  elevate=as_root
  if mkdir -p "$1/bin" "$1/share/doc/shoal" 2> /dev/null && [ -w "$1/bin" ]; then
    elevate='command'
  fi
  $elevate install -d "$1/share/doc/shoal"
  $elevate install -m 644 "$work/$name/NOTICES" "$work/$name"/LICENSE-* "$1/share/doc/shoal"
  # A rename replaces a running program, and never leaves half of one.
  $elevate install -D "$work/$name/shoal" "$1/bin/shoal.new"
  $elevate mv -f "$1/bin/shoal.new" "$1/bin/shoal"
  echo "Installed Shoal $VERSION as $1/bin/shoal. A running node keeps its program until it restarts."
}

# Downloads a file into `work`, and ends the script unless it has the right checksum.
download() {
  expected=$(echo "$CHECKSUMS" | while read -r sum listed; do
    [ "$listed" != "$1" ] || echo "$sum"
  done)
  [ -n "$expected" ] || fail "this release has no $1"
  if has curl; then
    curl --fail --silent --show-error --location --retry 3 --output "$work/$1" "$ADDRESS/$1"
  else
    wget -q -O "$work/$1" "$ADDRESS/$1"
  fi || fail "cannot download $ADDRESS/$1"
  actual=$(sha256sum < "$work/$1")
  actual=${actual%% *}
  [ "$actual" = "$expected" ] ||
    fail "$ADDRESS/$1 has the SHA-256 $actual instead of $expected. Nothing was installed."
  echo "Checked: $1 has the SHA-256 in this script, $expected."
  echo "Not checked: who made this script. \`gh attestation verify\` shows that."
}

as_root() {
  if [ "$(id -u)" = 0 ]; then
    "$@"
  elif has sudo; then
    sudo "$@"
  else
    fail "sudo is missing: run this as root, or with --prefix ~/.local"
  fi
}

has() {
  command -v "$1" > /dev/null
}

fail() {
  echo "error: $*" >&2
  exit 1
}

# The call is last and in braces, so a download that was cut off runs nothing.
{ main "$@"; }
