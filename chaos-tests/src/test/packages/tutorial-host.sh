#!/usr/bin/env bash
# Sets up what docs/tutorial.md expects of a host. Runs as root in the containers of tutorial.sh.
# Usage: tutorial-host.sh download|address|login
set -euo pipefail
[ -d /input ] && [ "$(systemd-detect-virt --container)" = systemd-nspawn ] || exit 2

case "$1" in
  download)
    apt-get -qq update
    # Every installed Debian has tzdata, which would ask a question.
    DEBIAN_FRONTEND=noninteractive apt-get install -qqy --no-install-recommends sudo tzdata
    useradd --create-home alice
    echo 'alice ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/alice
    mv /input/*.deb /home/alice/
    # The tutorial's own commands install these packages, from apt's cache.
    apt-get install -qqy --download-only /home/alice/*.deb
    apt-get install -qqy --download-only --no-install-recommends wireguard-tools curl
    # The kernel that `stardust up` would download. It can be newer than the one in the cached tree.
    mkdir -p /root/.cache/stardust/packages
    cd /root/.cache/stardust/packages
    apt-get -qq -o APT::Sandbox::User=root download "$(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: //p')"
    for deb in *.deb; do mv "$deb" "${deb%_amd64.deb}.deb"; done
    ;;
  address)
    ip address add "10.0.0.$(tr -dc 0-9 </etc/hostname)/24" dev host0
    ip link set host0 up
    ip route add default via 10.0.0.254 # No such router exists, but `--bind auto` follows this route.
    ;;
  login)
    # After `exit`, the user logs in again and gets the current groups.
    cd /home/alice
    while true; do
      setpriv --reuid=alice --regid=alice --init-groups env -i HOME=/home/alice USER=alice TERM=dumb LANG=C.UTF-8 \
        PATH=/usr/bin:/bin PS1="$PROMPT" bash --norc --noediting -i || true
    done
    ;;
esac
