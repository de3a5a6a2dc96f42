#!/usr/bin/env bash
# lint.sh [--write]: checks the suite with tsc, and with the dashboard's Biome and its rules. --write formats it first.
set -euo pipefail
source_directory=$(cd "$(dirname "$0")" && pwd)
ops=${source_directory%/chaos-tests/src/test/node}/ops
"$ops/src/dashboard/build.sh"
status=0
"$ops/target/dashboard/node_modules/.bin/biome" check --error-on-warnings --colors=off --config-path="$ops/src/dashboard" \
  "$@" "$source_directory"/{suite.ts,tsconfig.json} || status=1
"$source_directory/build.sh" || status=1
exit "$status"
