# Six Linux VMs of busybox on the portable hypervisor, which needs no KVM, spread over the hosts
# ('stardust image build busybox' makes their image).
# The first has an address on the hosts' bridge br0. It serves pages, and all the while it writes numbered records to
# its disk, each durable, and reads back the one that it wrote 7 records before: from the disk, since the page cache
# is dropped. What it found, it tells at /check: records written, records that were wrong.
name: linux
vms:
  - name: web
    image: busybox
    memory: 128MiB
    hypervisor: qemu
    spread: true
    fastBoot: {skipNonessential: true}
    networks:
      - type: bridged
        bridge: br0
    args: stardust.ip=10.71.0.2/24,, norandmaps   # fixed addresses spare emulation half of its work
    command:
      - sh
      - -c
      - |
        mkdir -p /data /www
        yes "a page of a Linux VM" | head -c 8192 > /www/page
        echo "0 0" > /www/check
        httpd -p 80 -h /www
        n=0
        wrong=0
        record() { yes "record $1" | head -c 16384; }
        while :; do
          n=$((n + 1))
          record $n | dd of=/data/$((n % 8)) bs=16k iflag=fullblock conv=fsync 2>/dev/null
          if [ $n -gt 7 ]; then
            echo 1 > /proc/sys/vm/drop_caches
            before=$((n - 7))
            record $before | cmp -s - /data/$((before % 8)) || wrong=$((wrong + 1))
          fi
          echo "$n $wrong" > /www/check.new
          mv /www/check.new /www/check
          [ $((n % 50)) != 0 ] || echo "$n records, $wrong wrong"
        done
  - name: linux
    count: 5
    image: busybox
    memory: 128MiB
    hypervisor: qemu
    spread: true
    fastBoot: {skipNonessential: true}
    command: [sh, -c, "while :; do date; sleep 30; done"]
