# Builds when a source is newer than the last build, and starts Java; sourced by the launcher.

readonly LIB="$root/ops/target/lib"
readonly STAMP="$root/ops/target/stardust-build"

# Compares the times of files, not of directories: an editor's swap file must not cause a build.
newer_sources() { # stamp, path patterns...
  local stamp=$1
  shift
  find "$root/pom.xml" "$root"/*/pom.xml "$@" -type f -newer "$stamp" -print -quit 2>/dev/null
}

main_sources() {
  local module
  for module in hypervisor-native cluster chunk-actor vm-actor migration scheduler ops; do
    printf '%s\n' "$root/$module/src/main"
  done
  printf '%s\n' "$root/hypervisor-native/src/guest" "$root"/vm-actor/src/{agent,memory,qemu} "$root/migration/src/pages"
}

built() { [ -e "$STAMP" ]; }

# Builds the product if a source has changed. The optional command runs afterwards, while the class archives are created.
build() { # [command...]
  local sources beside status=0
  mapfile -t sources < <(main_sources)
  if built && [ -z "$(newer_sources "$STAMP" "${sources[@]}")" ]; then
    "$@"
    return
  fi
  preflight_build
  echo "stardust: building (the first build downloads libraries from Maven Central)"
  local start=$SECONDS
  rm -f "$STAMP"
  (cd "$root" && mvn -B -q -T 2 -Dmaven.test.skip=true -pl ops -am package) || {
    echo "stardust: the build failed; run: mvn -B -DskipTests -pl ops -am package" >&2
    exit 1
  }
  class_path >"$root/ops/target/classpath"
  "$@" &
  beside=$!
  dump_class_archives
  touch "$STAMP"
  wait "$beside" || status=$?
  [ "$status" -ne 0 ] || echo "stardust: built in $((SECONDS - start)) s"
  return "$status"
}

# The demo's checks, the soaks and the benchmarks live in chaos-tests.
build_tests() {
  (cd "$root" && mvn -B -q -T 2 -DskipTests -pl chaos-tests -am package)
}

# Explicit and sorted: the class archive is valid for exactly one class path.
class_path() {
  # Bouncy Castle last: its jars are large, and every lookup of a class in a later jar would open them.
  local jar first=() last=()
  for jar in "$root"/ops/target/ops-*.jar "$LIB"/*.jar; do
    if [[ ${jar##*/} == bc*-jdk* ]]; then last+=("$jar"); else first+=("$jar"); fi
  done
  printf '%s:' "${first[@]}" "${last[@]}" | sed 's/:$//'
}

java_bin() {
  if [ -n "${JAVA_HOME:-}" ] && [ -x "$JAVA_HOME/bin/java" ]; then printf '%s' "$JAVA_HOME/bin/java"; else printf java; fi
}

# Class data archives (CDS) make the CLI, nodes and workers start faster, and are optional. They are recorded in a
# training run on two temporary nodes, which takes half a minute.
dump_class_archives() {
  local archives="$root/ops/target/archives" log="$root/ops/target/rehearsal.log"
  rm -rf "$archives"
  mkdir -p "$archives"
  local class_path
  class_path=$(cat "$root/ops/target/classpath")
  # The CLI's archive is a static one: picocli's classes are of a version that JDK 17 leaves out of dynamic ones, and out of
  # static ones too if a lambda in the list has them linked.
  { "$(java_bin)" "${cli_flags[@]}" "${native_flags[@]}" -XX:DumpLoadedClassList="$archives/cli.classes" -cp "$class_path" \
    dev.stardust.ops.demo.Rehearsal "$archives" &&
    sed -i '/^@lambda-proxy.*picocli/d' "$archives/cli.classes" &&
    "$(java_bin)" -Xshare:dump -XX:+UseG1GC -XX:SharedClassListFile="$archives/cli.classes" \
      -XX:SharedArchiveFile="$archives/cli.jsa" -cp "$class_path"; } >"$log" 2>&1 ||
    echo "stardust: cannot create the Java class archives, so commands and nodes will start more slowly; see $log" >&2
}

# Prints Java's major version. Reads the release file, because 'java -version' takes a tenth of a second.
java_version() {
  local home=${JAVA_HOME:-} line
  { [ -n "$home" ] && [ -x "$home/bin/java" ]; } || home=$(readlink -f "$(command -v java)")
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
  export MAVEN_OPTS="${access_flags[*]} ${MAVEN_OPTS:-}"
fi

# For Agrona, which reads and writes native memory.
native_flags=(--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED --add-opens=java.base/java.util.zip=ALL-UNNAMED)

# Native libraries are unpacked into the temporary directory and loaded from there, so it must not be mounted noexec.
# Every command runs this function, so it starts no process.
temp_folder() { # table of mounts
  local folder where options mounted longest
  for folder in "${TMPDIR:-/tmp}" "${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/stardust" /var/tmp "$root/ops/target/tmp"; do
    mounted='' longest=0
    while read -r _ where _ options _; do
      case "${folder%/}/" in
        "${where%/}/"*) if [ "${#where}" -ge "$longest" ]; then mounted=$options longest=${#where}; fi ;;
      esac
    done 2>/dev/null <"$1" || true
    case ",$mounted," in
      *,noexec,*) ;;
      *)
        [ -d "$folder" ] || mkdir -p -m 700 "$folder" || continue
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

# Commands that process data run for seconds, so their hottest code needs the C2 compiler. Logging is off: it takes a
# quarter of a second to start, and the commands print the same information.
bulk_flags=(-XX:-UseG1GC -XX:+UseSerialGC -XX:TieredStopAtLevel=4 -XX:Tier4InvocationThreshold=50000 -XX:Tier4MinInvocationThreshold=6000
  -XX:Tier4CompileThreshold=150000 -XX:Tier4BackEdgeThreshold=400000
  -Dslf4j.provider=org.slf4j.helpers.NOP_FallbackServiceProvider -Dslf4j.internal.verbosity=WARN)

# Scripts parse the output of these JVMs, so JVM warnings must not go to standard output, which is their default.
tool_flags=("${access_flags[@]}" "${native_flags[@]}" -Xlog:disable -Xlog:all=warning:stderr)

# Runs a main class of chaos-tests that is not a command.
java_tool() { # class, arguments
  "$(java_bin)" "${tool_flags[@]}" -cp "$root/chaos-tests/target/classes:$(cat "$root/ops/target/classpath")" "$@"
}

run_java() { # program, command-line arguments
  local what=$1
  shift
  case "$what" in
    cli | demo)
      case "$* " in
        "image "* | "volume "* | "files "* | "pack "* | "bundle "* | "snapshot export "* | "snapshot import "* | *.smolmachine[\ ?]*)
          cli_flags+=("${bulk_flags[@]}" "${native_flags[@]}")
          ;;
      esac
      exec "$(java_bin)" "${cli_flags[@]}" -Xshare:auto -Xlog:cds=off -Xlog:cds+dynamic=off \
        -XX:SharedArchiveFile="$root/ops/target/archives/cli.jsa" -cp "$(<"$root/ops/target/classpath")" dev.stardust.ops.cli.Main "$@"
      ;;
    tools)
      local flags=(-Djava.io.tmpdir="$temp" -Dstardust.home="$root" "${access_flags[@]}" "${native_flags[@]}")
      exec "$(java_bin)" "${flags[@]}" \
        -cp "$root/chaos-tests/target/classes:$root/chaos-tests/target/test-classes:$(cat "$root/ops/target/classpath")" \
        dev.stardust.chaos.Tools "$@"
      ;;
  esac
}
