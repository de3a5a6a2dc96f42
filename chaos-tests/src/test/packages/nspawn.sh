#!/usr/bin/env bash
# Runs systemd-nspawn on a Debian tree in the work directory of system.sh, which removes the cgroups afterwards.
# Usage: nspawn.sh ROOT ARGUMENT...
set -euo pipefail
root=$1
work=${root%/*}
# Workers confine themselves with Landlock and seccomp, and nspawn's default list lacks those calls.
# With a time zone of the host, nspawn mounts over /etc/localtime, and tzdata cannot be installed.
options=(--register=no --link-journal=no --timezone=off --machine="sd-$$"
  --system-call-filter='landlock_create_ruleset landlock_add_rule landlock_restrict_self seccomp')
[[ ! -e /dev/kvm || ${STARDUST_HYPERVISOR:-} == qemu ]] || options+=(--bind=/dev/kvm)
if [ ! -d /run/systemd/system ]; then
  # No systemd creates a scope here, and two containers must not manage the same cgroups.
  options+=(--keep-unit)
  for hierarchy in /sys/fs/cgroup{,/systemd,/unified}; do
    [ -e "$hierarchy/cgroup.procs" ] || continue
    cgroup=$hierarchy/${work##*/}-${root##*/}
    [ ! -e "$cgroup" ] || find "$cgroup" -depth -type d -delete
    mkdir "$cgroup"
    echo "$$" >"$cgroup/cgroup.procs"
  done
fi
exec systemd-nspawn --quiet --directory="$root" "${options[@]}" "${@:2}"
