# The application of docs/tutorial.md: three web servers, and a database of notes that survives the loss of its host.
# The nodes must run as root. 'stardust up' builds the image.
name: notes
network: notes                        # the VMs reach each other by name
vms:
  - name: web
    count: 3                          # web-1 to web-3
    spread: true                      # on different hosts
    image: busybox
    restart: always                   # also on another host, if its own dies
    ports: ["8080:80"]                # answers on every host
    health: {port: 80, intervalS: 2, timeoutS: 20}
    # Passes the body of each request to db, and returns db's response.
    command:
      - sh
      - -ec
      - |
        mkdir -p /srv/cgi-bin
        cat >/srv/cgi-bin/index.cgi <<'END'
        #!/bin/sh
        if notes=$(timeout 10 wget -qO- --post-data "$(cat)" db); then
          printf 'Content-Type: text/plain\r\n\r\nNotes, served by %s:\n%s\n' "$(hostname)" "$notes"
        else
          printf 'Status: 503 Service Unavailable\r\n\r\ndb does not respond\n'
        fi
        END
        chmod +x /srv/cgi-bin/index.cgi
        exec httpd -f -h /srv
  - name: db
    image: busybox
    restart: always
    placement: {prefer: {role: data}} # a host with this label, if one is alive
    volumes:
      - {name: notes, path: /data, durability: replicated}
    health: {port: 80, intervalS: 2, timeoutS: 20}
    # Appends the body of a request to a file, and returns the file. Only flushed writes survive a power cut.
    command:
      - sh
      - -ec
      - |
        mkdir -p /srv/cgi-bin
        cat >/srv/cgi-bin/index.cgi <<'END'
        #!/bin/sh -e
        note=$(cat)
        if [ -n "$note" ]; then
          printf '%s\n' "$note" | dd of=/data/notes oflag=append conv=notrunc,fsync status=none
        fi
        printf 'Content-Type: text/plain\r\n\r\n'
        cat /data/notes
        END
        chmod +x /srv/cgi-bin/index.cgi
        touch /data/notes
        exec httpd -f -h /srv
