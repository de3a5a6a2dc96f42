#!/usr/bin/env bash
# Creates a Debian tree with systemd and the package's dependencies, but without Java or a compiler.
# Usage: tree.sh CONTROL_FILE SUITE DIRECTORY [PACKAGE...]
set -euo pipefail
depends=$(sed -n 's/ ([^)]*)//g; s/^Depends: //p' "$1")
# The system has no network, so each new user gets the kernel that `stardust up` would download.
# shellcheck disable=SC2016 # The hook's shell expands the variables.
kernel='set -e
  export APT_CONFIG="$MMDEBSTRAP_APT_CONFIG"
  mkdir -p "$1/etc/skel/.cache/stardust/packages"
  cd "$1/etc/skel/.cache/stardust/packages"
  apt-get -o APT::Sandbox::User=root download $(apt-cache depends linux-image-cloud-amd64 | sed -n "s/.*Depends: //p")
  for deb in *.deb; do mv "$deb" "${deb%_amd64.deb}.deb"; done'
unshare --mount mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io --skip=cleanup/apt/lists \
  --include="$(printf '%s, ' systemd-sysv dbus busybox-static "${@:4}")$depends" --customize-hook="$kernel" "$2" "$3"
echo node-1 >"$3/etc/hostname"
echo '127.0.0.1 localhost node-1' >"$3/etc/hosts"
: >"$3/etc/resolv.conf"
