# A web server in a Linux VM. It runs on KVM if the host's KVM can run Linux, and otherwise on QEMU.
# Build the image first: stardust image build busybox
# After the deploy, on the VM's host: curl http://127.0.0.1:8080/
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
