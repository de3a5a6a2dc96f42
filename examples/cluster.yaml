# Four small Linux VMs for the README's first cluster without root. Each prints the time every ten seconds.
# Build the image first: stardust image build busybox
name: app
vms:
  - name: app
    count: 4          # app-1 to app-4
    spread: true      # keep them on different hosts where possible
    image: busybox
    command: [sh, -c, "while true; do date; sleep 10; done"]
