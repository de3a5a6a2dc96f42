# Six Linux VMs for './stardust demo', spread over the hosts. They run on QEMU, so they need no KVM.
# Build the image first: stardust image build busybox
# They share a cluster network, which needs root. Without root, the demo puts "web" on a bridge instead.
#
# The VM "web" serves pages on a published port. Meanwhile it writes numbered records to its disk and syncs each one.
# After each write, it drops the page cache and verifies the record from seven writes earlier.
# The page /check shows two numbers: records written, and records that were wrong.
name: linux
network: demo
vms:
  - name: web
    image: busybox
    memory: 128MiB
    hypervisor: qemu
    spread: true
    fastBoot: {skipNonessential: true}
    ports: ["80:80"]
    args: norandmaps   # without ASLR, emulation has about half the work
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
