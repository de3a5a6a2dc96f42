# Two VMs that run the built-in test guest, on whichever hypervisor their host has.
# Each guest loops: it verifies its memory, prints a numbered heartbeat, and sleeps.
name: native
vms:
  - name: native
    count: 2
    spread: true
    memory: 64MiB
    args: fill_mib=8 ws_mib=4 rate_mibs=4 hb_ms=500
