#!/usr/bin/env bash
# Runs the README's two commands in a clone, in a Debian system without Java. Runs as root in the container of container.sh.
# Usage: readme.sh download|run
set -eEuo pipefail
[ -d /input ] && [ "$(systemd-detect-virt --container)" = systemd-nspawn ] || exit 2
# shellcheck source=/dev/null
source /input/steps.sh
export HOME=/root
cd /root/stardust

if [ "$1" = download ]; then
  # The steps of `up` that need a network.
  exec >>/input/log 2>&1
  not command -v java mvn gcc
  update-ca-certificates
  ./stardust build
  # shellcheck source=/dev/null
  (source scripts/preflight.sh && preflight_tools node)
  cp -R /etc/skel/.cache /root/
  ok "installed the missing packages, and built with $(javac -version) and gcc $(gcc -dumpversion)"
  exit
fi

./stardust up
shell_works ./stardust run -it busybox sh
./stardust down
ok "'./stardust up' and './stardust run -it busybox sh' work"
echo "walk finished"
