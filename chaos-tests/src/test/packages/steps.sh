# shellcheck shell=bash
# Functions of the scripts that run inside the test system.
trap '((BASH_SUBSHELL)) || { echo "FAILED: line $LINENO, called from ${BASH_LINENO[*]}"; journalctl -u stardust -n 30 -o cat; }' ERR

ok() { echo "ok: $1 (after $SECONDS s)"; }
as() { setpriv --reuid="$1" --regid="$1" --init-groups env -C "/home/$1" HOME="/home/$1" "${@:2}"; }
member() { as alice stardust "$@"; }
not() { if "$@"; then return 1; fi; }

prints() { # text, command...
  local output
  output=$("${@:2}" 2>&1) || true
  [[ $output == *"$1"* ]] || ! echo "expected '$1' from ${*:2}: $output"
}

eventually() { # command...
  local deadline=$((SECONDS + 180))
  while ((SECONDS < deadline)); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 2
  done
  "$@"
}

# Types a calculation into the shell that the command starts on a terminal.
shell_works() { # command...
  # shellcheck disable=SC2016 # The guest's shell calculates.
  prints result=42 script --quiet --command "$*" /dev/null < <(
    echo 'test -t 0 && echo result=$((6 * 7)); exit'
    exec sleep 600 2>/dev/null # At the end of its input, script would send Ctrl-D.
  )
}
