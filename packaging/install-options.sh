# shellcheck shell=bash
# Parses the options of `install`. A checkout does so before it builds, so that a mistake is reported at once.

refuse() {
  echo "stardust: $1" >&2
  exit 6
}

# Sets prefix, service and remove.
parse_install_options() {
  local usage="usage: install [--prefix DIR] [--service | --remove]
  --prefix DIR  Install below this directory (default: /usr/local for root, else ~/.local).
  --service     Also set up and start the systemd service. Needs root.
  --remove      Remove the installation and its service. The data is kept."
  prefix=/usr/local service='' remove=''
  [ "$EUID" -eq 0 ] || prefix=~/.local
  while [ $# -gt 0 ]; do
    case "$1" in
      --prefix)
        shift
        prefix=${1:-}
        ;;
      --prefix=*) prefix=${1#*=} ;;
      --service) service=1 ;;
      --remove) remove=1 ;;
      --help | -h)
        echo "$usage"
        exit
        ;;
      *) prefix='' ;;
    esac
    if [[ -z $prefix || $prefix == --* || $service$remove == 11 ]]; then
      echo "$usage" >&2
      exit 2
    fi
    shift
  done
  [[ $prefix != \~/* ]] || prefix=~/${prefix:2} # Shells do not expand --prefix=~/DIR.
  prefix=$(readlink -m -- "$prefix")
  check_prefix
  [ -z "$service" ] || check_service
}

check_prefix() {
  local existing=$prefix
  [[ $prefix != *:* ]] || refuse "cannot use $prefix: Java does not allow ':' in the path. Choose another --prefix."
  [ ! -d "$prefix/lib/stardust/package" ] || refuse "$prefix has the Debian package: upgrade or remove it with apt."
  while [ ! -e "$existing" ]; do existing=$(dirname "$existing"); done
  [[ -d $existing && -w $existing ]] || refuse "cannot write to $existing: use sudo, or choose another --prefix."
}

check_service() {
  local directory=$prefix/lib/stardust
  [ "$EUID" -eq 0 ] || refuse "--service needs root: use sudo."
  [ -d /run/systemd/system ] || refuse "--service needs systemd, which is not running. Leave it out, and run 'stardust up'."
  [ ! -d /usr/lib/stardust/package ] || refuse "the Debian package provides the service: run 'apt remove stardust' first."
  [[ $prefix != *[^[:alnum:]\ /._+-]* ]] || refuse "--service needs a prefix of letters, digits, spaces and /._+-, not '$prefix'."
  while [ -n "$directory" ]; do
    [[ ! -e $directory || -O $directory ]] ||
      refuse "the service runs as root, but another user owns $directory. Choose another --prefix."
    [[ ! -e $directory || -z $(find -H "$directory" -maxdepth 0 -perm /022 ! -perm -1000) ]] ||
      refuse "the service runs as root, but other users can write to $directory. Run 'chmod go-w' on it, or choose another --prefix."
    directory=${directory%/*}
  done
}
