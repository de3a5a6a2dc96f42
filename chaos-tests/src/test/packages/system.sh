# shellcheck shell=bash
# Copies the Debian tree $1 to $work/root, for the test $2. Prints the passed steps or the end of the log at the exit.
umask 022
here=$(dirname "$(readlink -f "$0")")
checkout=${here%/chaos-tests/*}
log=$checkout/target/reports/packages-$2.log
work=$(mktemp -d /var/tmp/stardust-packages.XXXXXX)
input=$work/root/input
mkdir -p "${log%/*}"
: >"$log"
exec 3>&1 >>"$log" 2>&1

finish() {
  local status=$? cgroup
  if [ "$status" -eq 0 ]; then sed -n 's/\r$//; s/^ok: /- /p' "$log"; else tail -n 70 "$log"; fi >&3
  rm -rf --one-file-system "$work"
  for cgroup in /sys/fs/cgroup{,/systemd,/unified}/"${work##*/}"-*; do # From nspawn.sh.
    [ ! -e "$cgroup" ] || find "$cgroup" -depth -type d -delete || true
  done
}
trap finish EXIT

cp -a "$1" "$work/root"
install -D -t "$input" "$here"/{steps,walk,everyday,readme}.sh

# Creates walk.service, which runs a command after the boot and then shuts the system down.
run_after_boot() { # command, output file, systemd's action
  cat >"$work/root/etc/systemd/system/walk.service" <<UNIT
[Unit]
Requires=multi-user.target
After=multi-user.target
SuccessAction=$3
FailureAction=$3
[Service]
ExecStart=$1
RuntimeMaxSec=1200
StandardOutput=append:$2
UNIT
}
