#!/bin/sh
# build.sh LIBRARY
set -eu
source=$(dirname "$0")/pages.c
# Skip an up-to-date library: rebuilding it would recompile every later module.
[ -e "$1" ] && [ -z "$(find "$source" -newer "$1")" ] && exit 0
mkdir -p "$(dirname "$1")"
${CC:-gcc} -O2 -s -shared -fPIC -Wall -Wextra -Werror -o "$1" "$source"
