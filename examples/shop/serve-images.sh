#!/usr/bin/env bash
# serve-images.sh DIRECTORY: serves the images of build-images.sh at 127.0.0.1:5000 until it is interrupted.
# It needs the Debian packages docker-registry and skopeo.
set -euo pipefail
images=$(realpath "${1:?usage: serve-images.sh DIRECTORY}")
address=${REGISTRY:-127.0.0.1:5000}
printf '%s\n' 'version: 0.1' 'log: {level: error, accesslog: {disabled: true}}' "http: {addr: '$address'}" \
  "storage: {filesystem: {rootdirectory: '$images/registry'}}" >"$images/registry.yml"
# The registry ends with this script, even if the script is killed.
setpriv --pdeathsig TERM docker-registry serve "$images/registry.yml" 2>"$images/registry.log" &
trap 'kill $!' EXIT
for archive in "$images"/*.tar; do
  skopeo copy --quiet --retry-times 5 --dest-tls-verify=false "tarball:$archive" "docker://$address/shop/$(basename "$archive" .tar)"
done
echo "serving the images at $address"
wait
