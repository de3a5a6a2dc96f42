# Four small web servers on a cluster network, for the README's first cluster. Each serves its own name.
# The nodes must run as root. Build the image first: stardust image build busybox
name: app
network: app            # the VMs reach each other by name, on any host
vms:
  - name: app
    count: 4            # app-1 to app-4; the name 'app' resolves to all of them
    spread: true        # keep them on different hosts where possible
    image: busybox
    command: [sh, -c, "hostname > /var/www/index.html; exec httpd -f -h /var/www"]
    ports: ["8080:80"]  # answers on every machine, and reaches the healthy replicas
    health: {port: 80, intervalS: 2, timeoutS: 20}
