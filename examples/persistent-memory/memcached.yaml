# Debian's unmodified memcached, which keeps its items when the guest reboots.
# Build the image first: stardust image build debian --packages memcached --name memcached
name: cache
vms:
  - name: cache
    image: memcached
    memory: 256MiB
    persistentMemory: 272MiB # the items (-m 256), and space for memcached's metadata file
    user: nobody
    networks:
      - ports: ["127.0.0.1:11211:11211"]
    # memcached keeps its items only if SIGUSR1 stops it. A reboot from inside the guest sends SIGTERM to all
    # processes, so memcached runs with SIGTERM blocked, and the shell translates the signal.
    command:
      - sh
      - -c
      - |
        /usr/bin/env --block-signal=TERM memcached -m 256 -e /run/persistent/cache &
        trap 'kill -USR1 $!; wait $!; exit $?' TERM
        wait $!
