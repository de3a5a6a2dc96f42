# shellcheck shell=bash
# The flags and the class path of the CLI's JVM, for a checkout and for a package. The sourcing script sets root (the
# home directory), program (the directory with lib/ and archives/) and java (the executable).
: "${root:?}" "${program:?}" "${java:?}"

# File names and arguments are UTF-8 in any locale; otherwise Java would replace non-ASCII characters with '?'. On
# Linux it also does that in a UTF-8 locale that is not installed. The caller's value is kept for '-e LC_ALL'.
if [[ $OSTYPE == linux* || ${LC_ALL:-${LC_CTYPE:-${LANG:-}}} != *[Uu][Tt][Ff]* ]]; then
  export STARDUST_CALLER_LC_ALL=${LC_ALL+=$LC_ALL}
  export LC_ALL=C.UTF-8
fi

# Prints Java's major version. Reads the release file, because 'java -version' takes a tenth of a second.
java_version() {
  local home=$java line
  [ "$home" != java ] || home=$(readlink -f "$(command -v java)")
  home=${home%/bin/java}
  [ -r "$home/release" ] || return 0
  while read -r line; do
    case "$line" in
      JAVA_VERSION=\"*)
        line=${line#*\"}
        printf '%s' "${line%%[!0-9]*}"
        return 0
        ;;
    esac
  done <"$home/release"
}

# From version 24 on Java warns about native functions and memory unless these flags allow them.
access_flags=()
if [ "$(java_version)0" -ge 240 ]; then
  access_flags=(--enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow)
fi

# For Agrona, which reads and writes native memory.
native_flags=(--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED --add-opens=java.base/java.util.zip=ALL-UNNAMED)

# Native libraries are unpacked into the temporary directory and loaded from there, so it must not be mounted noexec.
# Every command runs this function, so it starts no process.
temp_folder() { # table of mounts
  local folder where options mounted longest
  for folder in "${TMPDIR:-/tmp}" "${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/stardust" /var/tmp "$program/tmp"; do
    mounted='' longest=0
    while read -r _ where _ options _; do
      case "${folder%/}/" in
        "${where%/}/"*) if [ "${#where}" -ge "$longest" ]; then mounted=$options longest=${#where}; fi ;;
      esac
    done 2>/dev/null <"$1" || true
    case ",$mounted," in
      *,noexec,*) ;;
      *)
        [ -d "$folder" ] || (umask 077 && mkdir -p "$folder") || continue
        temp=$folder
        return 0
        ;;
    esac
  done
  echo "stardust: cannot load native libraries: all temporary directories are mounted noexec. Set TMPDIR to a directory that is not." >&2
  exit 6
}
temp_folder /proc/self/mounts

cli_flags=("${access_flags[@]}" "@$root/scripts/cli.options" -Djava.io.tmpdir="$temp" -Dstardust.home="$root")

# The native launcher has left a deleted working directory. Relative paths must not find the files of another one.
if [ -n "${STARDUST_DIRECTORY_DELETED:-}" ]; then
  unset STARDUST_DIRECTORY_DELETED
  cli_flags+=(-Duser.dir=/proc/deleted-working-directory)
fi

# Commands that process data run for seconds, so their hottest code needs the C2 compiler. Logging is off: it takes a
# quarter of a second to start, and the commands print the same information.
bulk_flags=(-XX:-UseG1GC -XX:+UseSerialGC -XX:TieredStopAtLevel=4 -XX:Tier4InvocationThreshold=50000 -XX:Tier4MinInvocationThreshold=6000
  -XX:Tier4CompileThreshold=150000 -XX:Tier4BackEdgeThreshold=400000
  -Dslf4j.provider=org.slf4j.helpers.NOP_FallbackServiceProvider -Dslf4j.internal.verbosity=WARN)

# Explicit and sorted in the same way for every user: a class archive is valid for exactly one class path.
class_path() {
  # Bouncy Castle last: its jars are large, and every lookup of a class in a later jar would open them.
  local LC_ALL=C IFS=: jar first=() last=()
  for jar in "$program"/ops-*.jar "$program"/lib/*.jar; do
    if [[ ${jar##*/} == bc*-jdk* ]]; then last+=("$jar"); else first+=("$jar"); fi
  done
  printf '%s' "${first[*]}:${last[*]}"
}

dump_static_archive() { # class list, class path, output file
  "$java" -Xshare:dump -XX:+UseG1GC -XX:SharedClassListFile="$1" -XX:SharedArchiveFile="$3" -cp "$2"
}

run_cli() { # class path, command-line arguments
  local jars=$1 argument
  shift
  case "$* " in
    "up "* | "doctor "* | "image "* | "volume "* | "files "* | "pack "* | "bundle "* | "snapshot export "* | "snapshot import "* | \
      "push "* | "pull "* | "load "* | *.smolmachine[\ ?]*)
      cli_flags+=("${bulk_flags[@]}" "${native_flags[@]}")
      ;;
    "run "*)
      # An image that was published in a directory is verified before it is uploaded to a remote node.
      for argument; do
        if [[ $argument == */* && -d ${argument%/*}/manifests ]]; then cli_flags+=("${native_flags[@]}"); fi
      done
      ;;
  esac
  exec "$java" "${cli_flags[@]}" -Xshare:auto -Xlog:cds=off -Xlog:cds+dynamic=off \
    -XX:SharedArchiveFile="$program/archives/cli.jsa" -cp "$jars" dev.stardust.ops.cli.Main "$@"
}
