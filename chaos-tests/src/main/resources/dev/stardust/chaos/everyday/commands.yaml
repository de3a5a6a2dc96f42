# Everyday Docker and Podman commands, with their expected results. $it is the program under test.
# A shell runs the rows in order, in one directory that contains the image box.tar. A row may depend on earlier rows.
#
#   type    the command line
#   out     the complete standard output, or a regular expression for it between slashes (default: no output)
#   err     text that standard error must contain (default: not checked)
#   code    the exit code (default: 0)
#   podman  the fields that differ with podman; 'why' names the topic under "Differences" in docs/guides/docker.md
#   docker  the fields in which 'docker' differs from podman. They hold for 'stardust docker-api', and also for
#           'podman system service' unless 'serviceDiffers' describes what its version 4.3 does instead
rows:
  - type: $it load -i box.tar
    out: "Loaded image: box\n"
    podman: {out: "Loaded image: localhost/box:latest\n", why: names of images}
    docker:
      # Docker does not look for a short name under localhost.
      type: $it load -i box.tar | tr -d '\n'; $it tag localhost/box box && $it rmi localhost/box >/dev/null
      out: "Loaded image: localhost/box:latest"

  # Each of these rows starts a VM, so they take most of the time.
  - type: $it run --rm box
    out: "the image's own\n"
  - type: echo typed | $it run --rm -i box sh -c 'cat; echo "$@"; echo bad >&2; exit 3' - 'a  b' '$HOME' '*'
    out: "typed\na  b $HOME *\n"
    err: bad
    code: 3
    docker: {serviceDiffers: loses the exit code of a removed container}
  - type: printf 'B=of a file\n# no\nC=c\n' >vars; HERE=h $it run --rm -e A=1 --env HERE --env-file vars -e C=late box sh -c 'echo $A $B $C $HERE $GREETING'
    out: "1 of a file late h hello\n"
  - type: $it run --rm -w /tmp -u ann --entrypoint /bin/sh --hostname other box -c 'pwd; id; hostname; umask'
    out: "/tmp\nuid=1000(ann) gid=1000(ann) groups=1000(ann)\nother\n0022\n"
  - type: $it run --rm --read-only --tmpfs /tmp box sh -c 'touch /tmp/a && echo memory; touch /a'
    out: "memory\n"
    err: Read-only file system
    code: 1
    docker: {serviceDiffers: loses the exit code of a removed container}
  - type: $it run --rm box no-such-program
    err: no-such-program
    code: 127
    docker: {serviceDiffers: refuses the attach}
  - type: $it run --rm box /etc/passwd
    err: ermission denied
    code: 126
    docker: {serviceDiffers: refuses the attach}

  - type: $it run --rm no-such-image true
    err: no-such-image
    code: 125
  - type: $it run --no-such-flag box
    err: --no-such-flag
    code: 125
  - type: $it volume create data
    out: "data\n"
  - type: $it run -d --name web -v data:/data --label team=a -p 127.0.0.1:$port:80 box sh -c 'trap "echo bye; exit 4" TERM; echo warned >&2; sleep 0.1; echo one; echo two; while :; do sleep 0.1; done'
    out: "web\n"
    podman:
      # No port is published, because podman would need a separate network for it.
      type: $it run -d --name web -v data:/data --label team=a box sh -c 'trap "echo bye; exit 4" TERM; echo warned >&2; sleep 0.1; echo one; echo two; while :; do sleep 0.1; done'
      out: '/[0-9a-f]{64}\n/'
      why: ids
    docker:
      type: $it run -d --name web -v data:/data --label team=a -p 127.0.0.1:$port:80 box sh -c 'trap "echo bye; exit 4" TERM; echo warned >&2; sleep 0.1; echo one; echo two; while :; do sleep 0.1; done'
  - type: $it run --name web box true
    err: web
    code: 125

  - type: $it exec web sh -c 'echo out; echo bad >&2; exit 7'
    out: "out\n"
    err: bad
    code: 7
  - type: echo typed | $it exec -i web sh -c 'cat >/data/typed; wc -c </data/typed'
    out: "6\n"
  - type: $it exec -u ann -w /tmp -e A=b web sh -c 'id -un; pwd; echo $A $GREETING'
    out: "ann\n/tmp\nb hello\n"
  - type: $it exec -t web sh -c 'test -t 0 && test -t 1 && echo a terminal'
    out: "a terminal\r\n"
  - type: $it exec -d web touch /tmp/behind >/dev/null; sleep 1; $it exec web ls /tmp
    out: "behind\n"
  - type: $it exec web sh -c 'kill -KILL $$'
    code: 137
  - type: $it exec web no-such-program
    err: no-such-program
    code: 127
  - type: $it exec web /etc/passwd
    err: ermission denied
    code: 126
  - type: $it exec no-such-vm true
    err: no-such-vm
    code: 125
    docker: {code: 1}

  - type: $it logs web
    out: "one\ntwo\n"
  - type: $it logs --tail 1 web
    out: "two\n"
  - type: $it logs --since 1h web
    out: "one\ntwo\n"
  - type: $it logs --timestamps web | wc -l
    out: "2\n"
  - type: $it ps -q | wc -l
    out: "1\n"
  - type: $it ps --format '{{.Names}}'
    out: "web\n"
  - type: $it ps -a --filter name=we --filter status=running --filter label=team=a --format '{{.Names}}'
    out: "web\n"
  - type: $it ps -a --filter label=team=b --format '{{.Names}}'
  - type: $it inspect --format '{{.State.Status}}' web
    out: "running\n"
  - type: $it port web
    out: '/80/tcp -> 127.0.0.1:\d+\n/'
    podman:
      type: $it run -d --network slirp4netns --name ports -p 127.0.0.1:$port:80 box sleep 9 >/dev/null; $it port ports; $it rm -f -t 0 ports >/dev/null
    docker: {type: $it port web}
  - type: $it top web | grep -c trap
    out: "1\n"
  - type: $it stats --no-stream web | grep -c web
    out: "1\n"
    docker: {out: "0\n", err: stardust stats, code: 1, serviceDiffers: supports this command}

  - type: mkdir site; echo page >site/index.html; $it cp site web:/srv
  - type: $it cp web:/srv/site/index.html copy.html; cat copy.html
    out: "page\n"
  - type: $it cp web:/srv/site - | tar -xO site/index.html
    out: "page\n"
  - type: tar -c site | $it cp - web:/tmp; $it exec web cat /tmp/site/index.html
    out: "page\n"
  - type: $it cp web:/no-such-file .
    err: no-such-file
    code: 6
    podman: {code: 125, why: exit codes}
    docker: {code: 1, serviceDiffers: does not name the file}

  - type: $it rm web
    err: running
    code: 4
    podman: {code: 2, why: exit codes}
    docker: {code: 1}
  - type: $it stop web
    out: "web\n"
  - type: $it wait web
    out: "4\n"
    docker: {serviceDiffers: stops a container without a grace period}
  - type: $it ps -q
    out: "web\n"
    podman: {out: "", why: "`ps`"}
  - type: $it ps -a --filter status=exited --format '{{.Names}}'
    out: "web\n"
  - type: $it logs -f web
    out: "one\ntwo\nbye\n"
    err: warned
    docker: {serviceDiffers: stops a container without a grace period}
  - type: $it logs web 2>&1 >/dev/null
    out: "warned\n"
  - type: $it exec web true
    code: 125
    podman: {code: 255, why: exit codes}
    docker: {code: 1}
  - type: $it start web
    out: "web\n"
  - type: $it exec web cat /srv/site/index.html
    out: "page\n"
  - type: $it kill web
    out: "web\n"
  - type: $it wait web
    out: "137\n"
  - type: $it restart -t 0 web
    out: "web\n"
  - type: $it rename web other
    err: rename
    code: 2
    podman: {err: "", code: 0, why: missing commands}
  - type: $it rm -f web
    out: "web\n"
    podman: {type: $it rm -f -t 0 other, out: "other\n", why: missing commands}
    docker: {type: $it rm -f other}
  - type: $it rm web
    err: web
    code: 3
    podman: {code: 1, why: exit codes}
  - type: $it rm -f web >/dev/null
  - type: $it run --rm -v data:/data box cat /data/typed
    out: "typed\n"
  - type: $it volume inspect data | grep -ci '"name".*"data"'
    out: "1\n"
  - type: $it volume ls -q
    out: "data\n"
  - type: $it volume rm data
    out: "data\n"
  - type: $it volume rm data
    err: data
    code: 3
    podman: {code: 1, why: exit codes}

  - type: $it tag box again; $it images | grep -c -w -e box -e again
    out: "2\n"
  - type: $it images --format '{{.Repository}}' | grep -w box
    out: "box\n"
    podman: {out: "localhost/box\n", why: names of images}
    docker: {out: "box\n"}
  - type: $it image inspect --format '{{.Config.Cmd}}' box
    out: "[echo the image's own]\n"
  - type: $it history box >/dev/null
  - type: $it save -o again.tar again && $it rmi again >/dev/null && $it load -i again.tar >/dev/null; $it images | grep -c -w again
    out: "1\n"
  - type: $it rmi again
    out: "again\n"
    podman: {out: "Untagged: localhost/again:latest\n", why: names of images}
    docker:
      out: '/Untagged: again:latest\nDeleted: sha256:[0-9a-f]{64}\n/'
      serviceDiffers: keeps the id of an image that is saved and loaded, so 'box' still has it
  - type: $it rmi no-such-image
    err: no-such-image
    code: 3
    podman: {code: 1, why: exit codes}
  - type: $it --version | wc -l
    out: "1\n"
  - type: $it no-such-command
    err: no-such-command
    code: 2
    podman: {code: 125, why: exit codes}
    docker: {code: 1}
