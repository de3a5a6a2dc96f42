#!/usr/bin/env bash
# lint.sh CLASS_PATH [--write]: checks the dashboard with Biome, and with tsc against the types of the OpenAPI description.
# --write formats the sources first.
set -euo pipefail
source_directory=$(cd "$(dirname "$0")" && pwd)
work=${source_directory%/src/dashboard}/target/dashboard
"$source_directory/build.sh"
status=0
(cd "$source_directory" && "$work/node_modules/.bin/biome" check --error-on-warnings --colors=off "${@:2}") || status=1
"$source_directory/build.sh"
"${JAVA_HOME:+$JAVA_HOME/bin/}java" -cp "$1" dev.stardust.ops.api.OpenApi "$work/openapi.json"
cd "$work"
node_modules/.bin/openapi-typescript openapi.json -o generated/schema.d.ts >/dev/null
node_modules/.bin/tsc --pretty false || status=1
exit "$status"
