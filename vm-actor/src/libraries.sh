#!/bin/sh
# Builds what is loaded into QEMU and into workers. libraries.sh FOLDER, that of the package dev.stardust.vm
set -eu
cd "$(dirname "$0")"
library() { # output, sources
  # Made anew, it would have every module compiled anew.
  if [ -e "$1" ] && [ -z "$(find qemu memory -type f -newer "$1")" ]; then return; fi
  mkdir -p "$(dirname "$1")"
  ${CC:-gcc} -O2 -s -shared -fPIC -pthread -U_FORTIFY_SOURCE -Wall -Wextra -Werror -o "$@"
}
library "$1/qemu/preload.so" qemu/preload.c qemu/tcg.c memory/arrive.c memory/window.c
library "$1/worker/libarrive.so" memory/arrive.c memory/window.c
