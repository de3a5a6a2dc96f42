# A web server in a Linux VM of its own, on any host: KVM where that runs Linux, else QEMU.
# First: stardust image build busybox. Then: curl http://127.0.0.1:8080/
# On KVM with NAT by a bridge the port is at the host's other addresses, not at 127.0.0.1 (docs/guides/operations.md).
name: web
vms:
  - name: web
    image: busybox
    memory: 128MiB
    command: [httpd, -f, -p, "80", -h, /var/www]
    networks:
      - type: nat
        ports: ["8080:80"]
    health:
      command: [wget, -q, -O, /dev/null, "http://127.0.0.1/"]
      intervalS: 5
