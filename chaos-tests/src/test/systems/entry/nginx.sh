#!/bin/sh
# As in the official image, nginx starts as root and its workers drop privileges.
set -eu
echo "served by $(cat /etc/hostname)" >/var/www/html/index.html
exec "$@"
