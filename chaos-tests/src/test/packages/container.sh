#!/usr/bin/env bash
# Boots a copy of the Debian tree without a network, and runs a test script in it. Needs the output of `stardust package`.
# Usage: container.sh TREE deb|tar|git|debian13|readme
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "$0")/system.sh"
: "${here:?}" "${checkout:?}" "${work:?}" "${input:?}" "${log:?}"
format=$2
script="/input/walk.sh $format"
options=(--console=read-only --bind="$log:/input/log")

nspawn() { "$here/nspawn.sh" "$work/root" "${options[@]}" "$@"; }

case "$format" in
  deb)
    cp "$checkout"/target/packages/*.deb "$input/stardust.deb"
    lintian --allow-root --fail-on error "$input/stardust.deb"
    echo "ok: lintian reports no errors"
    ;;
  tar)
    cp "$checkout"/target/packages/*.tar.gz "$input/stardust.tar.gz"
    ;;
  git)
    # A build needs the JDK, so it runs outside the container.
    git clone --quiet --depth 1 "file://$checkout" "$work/clone"
    commit=$(git -C "$work/clone" rev-parse --short=8 HEAD)
    "$work/clone/stardust" install --prefix "$work/root/opt/my tools"
    rm -rf "$work/clone"
    "$work/root/opt/my tools/bin/stardust" --version | grep -F "$commit)"
    echo "ok: installed from a git URL, and deleted the checkout"
    ;;
  debian13)
    cp "$checkout"/target/packages/*.deb "$input/stardust.deb"
    script="/input/everyday.sh"
    export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
    # For the containers inside this one.
    options+=(--capability=all --bind=/dev/fuse --bind=/dev/loop-control)
    [ ! -d /run/systemd/system ] || options+=(--property=DevicePolicy=auto --property=DeviceAllow=)
    ;;
  readme)
    git clone --quiet --depth 1 "file://$checkout" "$work/root/root/stardust"
    # The host's Maven and npm settings and libraries, and the certificates of its proxy, if any.
    [ ! -d ~/.m2 ] || cp -a ~/.m2 "$work/root/root/"
    [ ! -f ~/.npmrc ] || cp ~/.npmrc "$work/root/root/"
    [ ! -d /usr/local/share/ca-certificates ] || cp -a /usr/local/share/ca-certificates "$work/root/usr/local/share/"
    # Only the downloads get the host's network. The node would compete for the host's ports.
    nspawn --resolv-conf=copy-host --as-pid2 /input/readme.sh download
    script="/input/readme.sh run"
    export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
    ;;
esac

run_after_boot "$script" /input/log exit-force
nspawn --private-network --resolv-conf=off --boot -- --unit=walk.service --show-status=no
grep -qx 'walk finished' "$log"
