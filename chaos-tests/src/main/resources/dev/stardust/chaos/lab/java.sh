#!/usr/bin/env bash
# Replaces `java`: runs the JVM in a lab machine with the same arguments, files, directory, I/O and exit code.
# File writes are discarded. Installed by `stardust test`; see docs/internals/testing.md.
set -uo pipefail
# Exit when the parent process exits.
if [ -z "${STARDUST_LAB_TIED:-}" ]; then
  STARDUST_LAB_TIED=1 exec setpriv --pdeathsig KILL -- "$0" "$@"
fi
lab=$(cd "$(dirname "$0")/.." && pwd)
job=$(mktemp -d "$lab/job-XXXXXX")
{
  printf 'cd %q && exec' "$PWD"
  # The optimizing compiler, the verifier and early full collections would make the emulated start even slower.
  printf ' %q' "$(cat "$lab/java")" -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -XX:MetaspaceSize=128m \
    -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote "$@"
} >"$job/command"
escaped=${job//,/,,}
setpriv --pdeathsig KILL -- timeout --foreground --kill-after=5 "${STARDUST_LAB_LIMIT_S:-1200}" \
  setpriv --pdeathsig KILL -- \
  qemu-system-x86_64 -M q35 -accel tcg,thread=multi -cpu EPYC,+svm,+npt -smp 1 -m 3072 \
  -kernel "$lab/kernel" -initrd "$lab/initramfs" \
  -append "console=ttyS0 quiet panic=-1 mitigations=off no_timer_check tsc=reliable cryptomgr.notests norandmaps" \
  -fsdev local,id=host,path=/,security_model=none,readonly=on,multidevs=remap \
  -device virtio-9p-pci,fsdev=host,mount_tag=host \
  -fsdev "local,id=job,path=$escaped,security_model=none" -device virtio-9p-pci,fsdev=job,mount_tag=job \
  -chardev stdio,id=java,signal=off -device virtio-serial-pci -device virtserialport,chardev=java,name=java \
  -display none -serial "file:$escaped/console" -no-reboot -nic none 2>"$job/qemu"
ended=$?
cat "$job/errors" >&2 2>/dev/null
if [ -s "$job/code" ]; then
  code=$(cat "$job/code")
  rm -rf "$job"
  exit "$code"
fi
echo "stardust: the lab machine exited with code $ended before its JVM finished; see $job" >&2
exit 1
