#!/usr/bin/env bash
# Installs, uses, upgrades and removes Stardust as docs/guides/install.md describes. Runs as root in the container of
# container.sh. Usage: walk.sh deb|tar|git
set -eEuo pipefail
[ -d /input ] && [ "$(systemd-detect-virt --container)" = systemd-nspawn ] || exit 2
# shellcheck source=/dev/null
source /input/steps.sh
format=$1
if [ "$format" = deb ]; then prefix=/usr; else prefix='/opt/my tools'; fi
base=$prefix/lib/stardust
export PATH=$prefix/bin:$PATH

# /dev is in memory, so a guest that was restarted has lost the file.
mark() { member exec "$1" touch /dev/mark; }
never_restarted() { eventually member exec "$1" test -e /dev/mark; }

install_first() {
  case "$format" in
    deb) apt-get install -qy --no-install-recommends /input/stardust.deb ;;
    tar)
      mkdir /root/archive
      tar -xf /input/stardust.tar.gz -C /root/archive --strip-components=1
      /root/archive/bin/stardust --version
      /root/archive/install --prefix "$prefix" --service
      rm -r /root/archive
      ;;
    git) "$base/current/install" --prefix "$prefix" --service ;;
  esac
}

# The next version has the same code in other files, with another commit.
create_next() {
  local home=/input/next
  if [ "$format" = deb ]; then
    dpkg-deb --raw-extract /input/stardust.deb /input/next
    sed -i '/^Version:/s/$/.1/' /input/next/DEBIAN/control
    home+=/usr/lib/stardust/package
  else
    cp -R "$base/current/" /input/next
  fi
  echo next | tee "$home/commit" >"$home/build-id"
  [ "$format" != deb ] || dpkg-deb -Znone --build /input/next /input/next.deb
}

install_next() {
  if [ "$format" = deb ]; then dpkg -i /input/next.deb; else /input/next/install --prefix "$prefix" "$@"; fi
}

remove() {
  if [ "$format" = deb ]; then dpkg --remove stardust; else "$base/current/install" --prefix "$prefix" --remove; fi
  not systemctl is-active stardust
  [[ ! -L $prefix/bin/stardust && -s /var/lib/stardust/id.json && -s /etc/stardust/stardust.env ]]
}

# With -Xshare:on, Java exits if it cannot use the archive. Otherwise it unmaps the archive.
uses_class_archives() {
  local home
  home=$(readlink -f "$base/current")
  as alice env STARDUST_RESIDENT=off _JAVA_OPTIONS=-Xshare:on stardust --version
  grep -qF "$home/archives/node.jsa" "/proc/$(pgrep -nf NodeMain)/maps"
  grep -qF "$home/archives/worker.jsa" "/proc/$(pgrep -nf WorkerMain)/maps"
}

https_server() { # port
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=server-$1" \
    -addext subjectAltName=IP:192.0.2.1 -keyout "/root/$1.key" -out "/root/$1.crt"
  openssl s_server -quiet -www -accept "192.0.2.1:$1" -key "/root/$1.key" -cert "/root/$1.crt" 2>/dev/null &
}

# A real reboot would end this script, so the service gets a systemctl which reports that the system is stopping.
restart_as_in_a_reboot() {
  local overrides=/run/systemd/system/stardust.service.d
  mkdir -p "$overrides" /root/stopping
  printf '#!/bin/sh\necho stopping\n' >/root/stopping/systemctl
  chmod +x /root/stopping/systemctl
  printf '[Service]\nEnvironment=PATH=/root/stopping:/usr/sbin:/usr/bin:/sbin:/bin\n' >"$overrides/stopping.conf"
  systemctl daemon-reload
  systemctl stop stardust
  rm -r "$overrides" /root/stopping
  systemctl daemon-reload
  systemctl start stardust
}

pruned() { systemctl start stardust-prune.service && [ ! -e "$1" ]; }

not command -v java javac mvn gcc cc ld
useradd --create-home alice
useradd --create-home bob
ip address add 192.0.2.1/32 dev lo # Only an address that is not a loopback address gets TLS.
https_server 4431
https_server 4432
cp /root/4431.crt /usr/local/share/ca-certificates/
update-ca-certificates
export STARDUST_RESIDENT_IDLE_SECONDS=30

install_first
usermod -aG stardust alice
systemctl is-enabled stardust
systemctl is-active stardust-prune.timer
ls -L "$prefix"/share/{man/man1/stardust-run.1.gz,bash-completion/completions/stardust} \
  "$prefix"/share/stardust/{stardust-client.jar,monitoring/alerts.yml}
ok "installed $(stardust --version) without Java or a compiler"

member up
member doctor --no-boot
member run -d --name old busybox sleep 100000
mark old
prints "group 'stardust'" as bob stardust ps
not as bob cat /var/lib/stardust/token
prints "listens on" journalctl -u stardust
uses_class_archives
prints stardust_ busybox wget -qO- --header "Authorization: Bearer $(</var/lib/stardust/token)" http://127.0.0.1:7700/metrics
prints main.js busybox wget -qO- http://127.0.0.1:7700/ui/
busybox wget -qO /dev/null http://127.0.0.1:7700/ui/assets/main.js
ok "a member of the group runs VMs, another user cannot, and all JVMs use their class archives"

prints "not signed by a trusted authority" member image pull 192.0.2.1:4432/absent
not prints certificate member image pull 192.0.2.1:4431/absent
ok "the node trusts the host's certificate authorities"

member cluster secure
printf '%s\n' STARDUST_MEMORY_MIB=3333 STARDUST_DOWNTIME_LIMIT_MS=8000 STARDUST_JAVA_OPTIONS=-Xshare:on >>/etc/stardust/stardust.env
rm /var/lib/stardust/token
systemctl restart stardust
never_restarted old
prints "3333 MiB" member node ls --node https://127.0.0.1:7700
not as alice cat /var/lib/stardust/authority.key
stardust down
not systemctl is-active stardust
stardust up --copy-mibs 32
never_restarted old
ok "restarted the service with new settings, a new token and TLS"

first=$(readlink -f "$base/current")
create_next
install_next
prints "commit next" member --version
never_restarted old
pgrep -f "$base/versions/next/.*NodeMain"
pgrep -f "$first/.*WorkerMain"
not pruned "$first"
"$first/runtime/bin/java" -version
member snapshot create old # The old worker has not loaded these classes yet.
ok "upgraded with running VMs"

sed 's/count: 4/count: 2/' "$base/current/examples/cluster.yaml" >/home/alice/app.yaml
member deploy app.yaml
eventually mark app-1
uses_class_archives
second=(--data /var/lib/stardust-2)
stardust up "${second[@]}" --name node-2 --port-base 7710 --downtime-limit-ms 8000 \
  --join 127.0.0.1 --token "$(member cluster token --format '{{.token}}')"
member migrate app-1 --to node-2
prints node-2 member inspect app-1 --format '{{.host}}'
never_restarted app-1
ok "deployed, and migrated a VM to a second node"

for command in "ps -q" "image ls -q" "exec old ls /absent" "inspect absent"; do
  read -ra arguments <<<"$command"
  diff <(member "${arguments[@]}" 2>&1 || echo "$?") <(STARDUST_RESIDENT=off member "${arguments[@]}" 2>&1 || echo "$?")
done
pgrep -u alice -f ResidentJvm
ok "the resident JVM and a plain JVM give the same results"

member deployment rm --force app
remove
install_next --service
never_restarted old
ok "removed and reinstalled with running VMs"

first_host=$(member inspect old --format '{{.host}}')
eventually member rm --force old
eventually pruned "$first"
ok "the old version is deleted after its last VM"

member run -d --name last --host "$first_host" busybox sleep 100000
eventually mark last
# The service must shut down its own host, although root's context selects the other one.
created=$(stardust token create remote --role administrator --format '{{.token}} {{.fingerprint}}')
stardust login 127.0.0.1:7710 --fingerprint "${created#* }" <<<"${created% *}"
restart_as_in_a_reboot
stardust context use local
never_restarted last
prints "moved: last" journalctl -u stardust
# Without another host to move to, the VM is shut down.
eventually member node drain node-2
eventually prints "$first_host" member inspect last --format '{{.host}}'
member exec last sh -c 'echo unflushed >/note'
restart_as_in_a_reboot
eventually member exec last grep -q unflushed /note
not member exec last test -e /dev/mark
prints "shut down: last" journalctl -u stardust
member rm --force last
ok "when the system stops, the service moves a VM away, or shuts it down cleanly and starts it again"

stardust down "${second[@]}"
stardust down
remove
[ "$format" != deb ] || dpkg --purge stardust
not pgrep -af 'WorkerMain|NodeMain|qemu-system'
[[ ! -e $base && -s /var/lib/stardust/id.json ]]
ok "removed everything but the data"
echo "walk finished"
