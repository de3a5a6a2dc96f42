#!/usr/bin/env bash
# Prepares three Debian hosts on a bridge without a route to the outside, and lets TutorialWalk follow docs/tutorial.md
# on them. Needs the output of `stardust package`. Usage: tutorial.sh TREE NAME
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "$0")/system.sh"
: "${here:?}" "${checkout:?}" "${work:?}" "${input:?}"
export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1

cp "$checkout"/target/packages/*.deb "$input/"
install "$here/tutorial-host.sh" "$input/"
# Only the downloads get the host's network.
"$here/nspawn.sh" "$work/root" --console=read-only --resolv-conf=copy-host --as-pid2 \
  /input/tutorial-host.sh download
: >"$work/root/etc/resolv.conf"
cat >"$work/root/etc/systemd/system/tutorial.service" <<UNIT
[Unit]
Requires=multi-user.target
After=multi-user.target
[Service]
PassEnvironment=PROMPT
ExecStart=/input/tutorial-host.sh login
StandardInput=tty
UNIT
# The node binds to this address, so it must exist before the service starts.
cat >"$work/root/etc/systemd/system/address.service" <<UNIT
[Unit]
Before=network-online.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/input/tutorial-host.sh address
[Install]
WantedBy=multi-user.target
UNIT
systemctl --root="$work/root" enable address.service
systemctl --root="$work/root" mask console-getty.service
for host in node-{1,2,3}; do
  cp -a "$work/root" "$work/$host"
  echo "$host" >"$work/$host/etc/hostname"
  echo "127.0.0.1 localhost $host" >"$work/$host/etc/hosts"
done

# In a PID namespace, so that no host outlives the test.
# shellcheck disable=SC2016 # The inner shell expands the variables.
root=$checkout unshare --net --pid --kill-child --mount-proc bash -euc '
  PATH=$PATH:/usr/sbin
  ip link add lan up type bridge
  source "$root/scripts/build.sh"
  java_tool dev.stardust.chaos.soak.TutorialWalk "$root" "$@"' bash "$work" \
  "$here/nspawn.sh" || {
  for host in node-{1,2,3}; do
    journalctl --directory="$work/$host/var/log/journal" --unit=stardust >"$checkout/target/reports/packages-$2-$host.log" || true
  done
  exit 1
}
