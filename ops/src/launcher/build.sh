#!/bin/sh
# Builds the native launcher of a source checkout. Usage: build.sh TARGET_DIRECTORY
set -eu
cd "$(dirname "$0")"
mkdir -p "$1/bin" "$1/libexec"
ln -sf ../../../stardust "$1/libexec/stardust-jvm"
if [ ! -e "$1/bin/stardust" ] || [ -n "$(find . -type f -newer "$1/bin/stardust")" ]; then
  ${CC:-gcc} -O2 -s -pthread -Wall -Wextra -Werror -o "$1/bin/stardust" ./*.c
fi
