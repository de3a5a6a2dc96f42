#!/usr/bin/env bash
# Bundles the dashboard into ops/target/dashboard/dist. Maven runs it, also several times at once.
set -euo pipefail
source_directory=$(cd "$(dirname "$0")" && pwd)
work=${source_directory%/src/dashboard}/target/dashboard
mkdir -p "$work"
exec 9>"$work/lock"
flock 9
cd "$work"

if [ -e built ] && [ -z "$(find "$source_directory" -newer built -print -quit)" ]; then exit 0; fi
rm -f built
touch started # A later edit is newer than this file.
if ! cmp -s "$source_directory/package-lock.json" installed.json; then
  command -v npm >/dev/null || {
    echo "stardust: the dashboard needs Node.js 18.17 or later, and npm (Debian: apt-get install npm)" >&2
    exit 1
  }
  cp "$source_directory"/{package.json,package-lock.json,.npmrc} .
  npm ci --include=dev --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error >/dev/null
  cp package-lock.json installed.json
fi

# The sources are copied, so that the libraries stay out of the source tree.
rm -rf src dist
cp -r "$source_directory"/{src,tsconfig.json} .
node_modules/.bin/esbuild src/main.tsx --bundle --splitting --format=esm --minify --target=es2022 --log-level=warning \
  --legal-comments=none --outdir=dist --chunk-names='[name]-[hash]'
cp src/{index.html,icon.svg} dist
for library in preact @preact/signals @preact/signals-core uplot @xterm/xterm @xterm/addon-fit; do
  printf '%s\n\n%s\n\n\n' "$library" "$(cat "node_modules/$library/LICENSE")"
done >dist/licenses.txt
mv started built
