# shellcheck shell=bash
# Makes the class archives of a package relocatable. Java 17 ignores an archive unless each jar is still the file at
# the recorded path, with the recorded size and modification time. The recorded paths therefore start with a padded
# directory name, which can be overwritten by another one of the same length.

readonly PATH_MARKER=/.//./././/./ PADDED_BYTES=512 JAR_TIME=@1767225600

# Prints a path of fixed length that names the same directory.
padded_path() { # absolute directory
  local LC_ALL=C path=$PATH_MARKER$1 padding
  [ "${#path}" -le "$PADDED_BYTES" ] || return 1
  printf -v padding '%*s' $((PADDED_BYTES - ${#path})) ''
  printf '%s' "$path${padding// //}"
}

reset_jar_times() { touch -d "$JAR_TIME" "$1"/ops-*.jar "$1"/lib/*.jar; }

archives_match() { # installation
  local stamp=$1/archives/location jar=("$1"/ops-*.jar)
  [[ -r $stamp && ! $stamp -nt ${jar[0]} && ! $stamp -ot ${jar[0]} && $(<"$stamp") == "$1" ]]
}

# Replaces each archive by a changed copy, because a JVM may have mapped it, or dpkg may own another link to it.
relocate_archives() ( # installation, the directory that it runs from
  umask 022
  cd "$1/archives" && exec 9<. && flock 9 || exit
  trap 'rm -f next' EXIT
  path=$(padded_path "$2") && rm -f location && reset_jar_times .. || exit
  for archive in *.jsa; do
    cat "$archive" >next || exit
    while IFS=: read -r offset _; do
      printf '%s' "$path" | dd of=next seek="$offset" oflag=seek_bytes conv=notrunc status=none || exit
    done < <(LC_ALL=C grep -aboF "$PATH_MARKER" "$archive")
    sync next && mv -f next "$archive" || exit
  done
  echo "$2" >location && touch -d "$JAR_TIME" location
)
