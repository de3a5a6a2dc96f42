#!/usr/bin/env bash
# Checks the types of the suite for Testcontainers for Node, and compiles it into chaos-tests/target/node.
set -euo pipefail
source_directory=$(cd "$(dirname "$0")" && pwd)
work=${source_directory%/src/test/node}/target/node
mkdir -p "$work"
exec 9>"$work/lock" # The lint runs beside the tests.
flock 9
cd "$work"
cp "$source_directory"/{package.json,package-lock.json,.npmrc,tsconfig.json,suite.ts} .
if ! cmp -s package-lock.json installed.json; then
  npm ci --include=dev --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error >/dev/null
  cp package-lock.json installed.json
fi
node_modules/.bin/tsc --pretty false
