#!/usr/bin/env bash
# Boots a copy of the Debian tree without a network, and runs walk.sh in it. Needs the output of `stardust package`.
# Usage: container.sh TREE deb|tar|git
set -euo pipefail
umask 022
here=$(dirname "$(readlink -f "$0")")
checkout=${here%/chaos-tests/*}
format=$2
log=$checkout/target/reports/packages-$format.log
work=$(mktemp -d /var/tmp/stardust-packages.XXXXXX)
input=$work/root/input
mkdir -p "${log%/*}"
: >"$log"
exec 3>&1 >>"$log" 2>&1

cgroups=()
finish() {
  local status=$?
  if [ "$status" -eq 0 ]; then sed -n 's/^ok: /- /p' "$log"; else tail -n 70 "$log"; fi >&3
  rm -rf --one-file-system "$work"
  [ "${#cgroups[@]}" -eq 0 ] || find "${cgroups[@]}" -depth -type d -delete || true
}
trap finish EXIT

cp -a "$1" "$work/root"
install -D -t "$input" "$here/walk.sh"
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
esac

cat >"$work/root/etc/systemd/system/walk.service" <<UNIT
[Unit]
Requires=multi-user.target
After=multi-user.target
SuccessAction=exit-force
FailureAction=exit-force
[Service]
ExecStart=/input/walk.sh $format
RuntimeMaxSec=1200
StandardOutput=append:/input/log
UNIT
# Workers confine themselves with Landlock and seccomp, and nspawn's default list lacks those calls.
options=(--register=no --private-network --link-journal=no --resolv-conf=off --console=read-only
  --machine="stardust-$$" --bind="$log:/input/log"
  --system-call-filter='landlock_create_ruleset landlock_add_rule landlock_restrict_self seccomp')
[[ ! -e /dev/kvm || ${STARDUST_HYPERVISOR:-} == qemu ]] || options+=(--bind=/dev/kvm)
if [ ! -d /run/systemd/system ]; then
  # No systemd creates a scope here, and two containers must not manage the same cgroups.
  options+=(--keep-unit)
  for hierarchy in /sys/fs/cgroup{,/systemd,/unified}; do
    [ ! -e "$hierarchy/cgroup.procs" ] || cgroups+=("$hierarchy/${work##*/}")
  done
fi
(
  for cgroup in "${cgroups[@]}"; do mkdir "$cgroup" && echo "$BASHPID" >"$cgroup/cgroup.procs"; done
  exec systemd-nspawn --quiet --directory="$work/root" "${options[@]}" --boot -- --unit=walk.service --show-status=no
)
grep -qx 'walk finished' "$log"
