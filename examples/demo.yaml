# Six VMs for './stardust demo', spread over the hosts. Each runs the built-in test guest and has a Debian disk.
# The guest reads its whole disk and prints the SHA-256. It then loops: it verifies and rewrites part of its memory,
# writes to its disk and reads the data back, prints a numbered heartbeat, and sleeps.
name: demo
vms:
  - name: star
    count: 6
    spread: true
    memory: 128MiB
    disks:
      - image: debian
    args: fill_mib=32 ws_mib=8 rate_mibs=16 random_pct=50 disk_kibs=64 disk_ws_mib=4 hb_ms=500
