#!/usr/bin/env bash
# Records the sample of one release with that release's own CLI. See README.md.
# usage, as root: record.sh RELEASE BUILT-CHECKOUT
set -euo pipefail

readonly WORK=/tmp/stardust-sample
readonly DATA=$WORK/data
readonly PORT=27700
readonly S3=http://127.0.0.1:27790
readonly S3PROXY=4.1.0

release=${1:?usage: record.sh RELEASE BUILT-CHECKOUT}
checkout=$(realpath "${2:?usage: record.sh RELEASE BUILT-CHECKOUT}")
here=$(dirname "$(realpath "$0")")

fail() {
  echo "record.sh: $*" >&2
  exit 1
}

# Succeeds if the recorded release is the given one or a later one.
since() {
  printf '%s\n' "$1" "$release" | sort -C -V
}

stardust() {
  echo "+ stardust $*" >&2
  "$checkout/stardust" "$@"
}

await() { # command...
  local deadline=$((SECONDS + 120))
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || fail "timed out waiting for: $*"
    sleep 1
  done
}

get() { # route
  curl -fsS -H "Authorization: Bearer $(<"$DATA/token")" "http://127.0.0.1:$PORT/v1$1"
}

has_state() { # route, state
  get "$1" | grep -q "\"state\" *: *\"$2\""
}

# Downloads S3Proxy, and Debian's cloud kernel with the modules for virtio.
download() {
  cd "$WORK"
  mvn -B -q -N org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy \
    -Dartifact="org.gaul:s3proxy:$S3PROXY:jar:jar-with-dependencies" -DoutputDirectory=.
  apt-get -qq download "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends/ {print $2; exit}')"
  dpkg-deb -x linux-image-*.deb linux
  find linux/lib/modules -name '*.ko*' ! -name '*virtio*' ! -name '*failover*' -delete
}

# Gives the recording its own host name, boot id, ports and process ids. All its processes exit with it.
isolate() {
  mkdir "$WORK" || fail "remove $WORK first"
  trap 'rm -rf "$WORK"' EXIT
  if since 0.1b; then download; fi
  SAMPLE_ISOLATED=1 unshare --uts --net --pid --mount-proc --kill-child "$here/record.sh" "$release" "$checkout"
}

prepare_host() {
  hostname sample
  ip link set lo up
  mount -t tmpfs shm /dev/shm
  cat /proc/sys/kernel/random/uuid >"$WORK/boot_id"
  mount --bind "$WORK/boot_id" /proc/sys/kernel/random/boot_id
  export STARDUST_NODE=127.0.0.1:$PORT STARDUST_TOKEN_FILE=$DATA/token STARDUST_RESIDENT=off
  export XDG_CACHE_HOME=$WORK/cache
  export AWS_ACCESS_KEY_ID=sample AWS_SECRET_ACCESS_KEY=sample-secret
  mkdir "$DATA" "$WORK/sample"
  cd "$WORK/sample"
}

start_node() {
  local options=(--accel tcg)
  # The test guest of 0.1a runs only on KVM.
  if since 0.1b; then options+=(--hypervisor qemu); fi
  "$checkout/stardust" node start --name sample --data "$DATA" --port-base "$PORT" --memory-mib 1024 \
    "${options[@]}" >>"$WORK/node.log" 2>&1 &
  node=$!
  await has_state /node "$1"
  if [ "$1" = member ]; then await has_state /nodes alive; fi
}

has_exited() {
  ! pgrep -f NodeMain
}

stop_node() {
  kill "$node"
  await has_exited
}

start_s3() {
  mkdir -p bucket/stardust
  cat >"$WORK/s3proxy.conf" <<TEXT
s3proxy.endpoint=$S3
s3proxy.authorization=aws-v2-or-v4
s3proxy.identity=$AWS_ACCESS_KEY_ID
s3proxy.credential=$AWS_SECRET_ACCESS_KEY
jclouds.provider=filesystem-nio2
jclouds.identity=local
jclouds.credential=local
jclouds.filesystem.basedir=$PWD/bucket
TEXT
  java -XX:TieredStopAtLevel=1 -jar "$WORK"/s3proxy-*.jar --properties "$WORK/s3proxy.conf" >"$WORK/s3.log" 2>&1 &
  await curl -s "$S3"
}

# Writes a disk of 256 KiB that starts with the numbers 1 to 2000.
write_disk() {
  seq 2000 >"$WORK/disk.raw"
  truncate -s 256K "$WORK/disk.raw"
}

record_store() {
  stardust image import --store store --name numbers "$WORK/disk.raw"
  stardust volume create --store store edited --image numbers
  seq 2001 3000 | stardust volume write --store store edited - --offset 128KiB
}

# Only Linux can mount a volume. Its kernel and image are removed afterwards, because they are too large to keep.
record_replicated_volume() {
  stardust kernel import --name linux --modules "$WORK"/linux/lib/modules/* "$WORK"/linux/boot/vmlinuz-*
  stardust image build busybox
  stardust run --rm --net none --memory 128MiB -v ledger:/ledger:replicated:size=16MiB busybox \
    sh -c 'seq 1000 >/ledger/first; sync; seq 1001 2000 >/ledger/second; sync'
  stardust image rm busybox
  stardust kernel rm --force linux
  stardust prune --boots
}

# The guest writes compressible blocks to its disk for three seconds, flushes them, and powers off.
record_deployment() {
  cat >"$WORK/shop.yaml" <<TEXT
name: shop
vms:
  - name: writer
    memory: 16MiB
    args: rate_mibs=0 random_pct=1 disk_kibs=32 run_s=3
    labels: {tier: db}
    disks: [{image: numbers}]
TEXT
  stardust deploy "$WORK/shop.yaml"
  await has_state /vms/writer ended
  if since 0.1b; then stardust snapshot create writer --name written -m "after the writes"; fi
}

has_beaten() { # VM
  grep -q '^hb n=3 ' "$DATA/vms/$1/serial.log"
}

# This guest keeps verifying its memory, and the blocks that it has written to its disk.
record_running_vm() {
  stardust run --name sleeper --memory 16MiB --image numbers \
    --args "rate_mibs=0 random_pct=1 check_s=1 disk_kibs=16 hb_ms=500"
  await has_beaten sleeper
  stardust bundle keygen "$WORK/signer"
  cp "$WORK/signer.pub" .
  stardust pack sleeper -o sleeper.smolmachine --sign "$WORK/signer" --level 19
  if since 0.2; then stardust sleep sleeper; else stardust stop sleeper; fi
  stardust prune # Frees the saved memory that only the bundle needed.
}

record_base() {
  stardust run --name sleeper --memory 16MiB --image numbers --args "rate_mibs=0 random_pct=1" --save-base warm
  stardust stop sleeper
}

copy_data_directory() {
  stop_node
  cp -a "$DATA" data
  rm -rf data/boot # A cache, which still has the kernel.
  start_node member
}

has_booted_twice() {
  [ "$(grep -c '^disk sha256=' "$DATA/vms/writer/serial.log")" -eq 2 ]
}

# The content of the disk and the volume differs with each recording, so the release itself reads them back.
print_hashes() {
  stardust start writer >&2
  await has_booted_twice
  sed -n 's/^disk sha256=\([0-9a-f]*\).*/writer=\1/p' "$DATA/vms/writer/serial.log" | tail -n 1
  if since 0.1b; then
    stardust volume export ledger "$WORK/ledger.ext4" >&2
    echo "ledger=$(sha256sum <"$WORK/ledger.ext4" | cut -d ' ' -f 1)"
  fi
}

record() {
  prepare_host
  write_disk
  record_store
  start_node standby
  stardust cluster init
  await has_state /node member
  if since 0.1b; then record_replicated_volume; fi
  stardust image import --name numbers "$WORK/disk.raw"
  record_deployment
  if since 0.1b; then
    record_running_vm
    stardust cluster backup state.backup
  else
    record_base
  fi
  # Before the backup to the bucket, which merges the write batches of a replicated volume.
  copy_data_directory
  if since 0.2; then
    start_s3
    stardust cluster backup --to "s3://stardust/sample?endpoint=$S3"
  fi
  print_hashes >"$WORK/sample.properties"
  stop_node
  tar --sparse --sort=name --numeric-owner -cf - . | xz >"$here/$release.tar.xz"
  mv "$WORK/sample.properties" "$here/$release.properties"
}

if [ -z "${SAMPLE_ISOLATED:-}" ]; then
  isolate
else
  trap '[ $? -eq 0 ] || tail -n 40 "$WORK/node.log" >&2' EXIT
  record
fi
