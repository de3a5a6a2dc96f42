#!/bin/sh
# build.sh OUT: builds the probe guest, which tests whether this host's KVM can run Linux.
set -eu
# Made anew, it would have every module compiled anew.
if [ -e "$1" ] && [ -z "$(find "$(dirname "$0")" -type f -newer "$1")" ]; then exit 0; fi
mkdir -p "$(dirname "$1")"
${CC:-gcc} -nostdlib -static -Wl,-Ttext=0x100000 -Wl,--build-id=none -Wl,-z,norelro -Wl,-z,noseparate-code -Wl,-N -Wl,--no-warn-rwx-segments \
  -o "$1" "$(dirname "$0")/probe.S"
