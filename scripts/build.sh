# Builds when a source is newer than the last build, and starts Java; sourced by the launcher.

readonly LIB="$root/ops/target/lib"
readonly STAMP="$root/ops/target/stardust-build"

# Sources, not their folders' times: an editor's swap file must not cause a build.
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
  echo "stardust: building (the first time fetches libraries from Maven Central)"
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
  # Bouncy Castle last: its jars are large, and each class that is looked for behind one would open it.
  local jar first=() last=()
  for jar in "$root"/ops/target/ops-*.jar "$LIB"/*.jar; do
    if [[ ${jar##*/} == bc*-jdk* ]]; then last+=("$jar"); else first+=("$jar"); fi
  done
  printf '%s:' "${first[@]}" "${last[@]}" | sed 's/:$//'
}

java_bin() {
  if [ -n "${JAVA_HOME:-}" ] && [ -x "$JAVA_HOME/bin/java" ]; then printf '%s' "$JAVA_HOME/bin/java"; else printf java; fi
}

# With class archives the CLI answers within 300 ms and nodes and workers start faster; without them only slower. They
# come from a rehearsal on two nodes of its own, half a minute long.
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
    echo "stardust: no class archives, programs start slower; see $log" >&2
}

# The main version of Java; java itself would take a tenth of a second to say it.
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

# From version 24 on Java warns of native functions and memory unless it is told that they may be used.
access_flags=()
if [ "$(java_version)0" -ge 240 ]; then
  access_flags=(--enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow)
  export MAVEN_OPTS="${access_flags[*]} ${MAVEN_OPTS:-}"
fi

# For Agrona, which reads and writes native memory.
native_flags=(--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED --add-opens=java.base/java.util.zip=ALL-UNNAMED)

# Java's libraries are unpacked into the folder for temporary files and loaded from there: not where hardened hosts mount
# that noexec. No program is started for it, since each command passes here.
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
  echo "stardust: all folders for temporary files are mounted noexec: set TMPDIR to one that is not" >&2
  exit 6
}
temp_folder /proc/self/mounts

cli_flags=("${access_flags[@]}" "@$root/scripts/cli.options" -Djava.io.tmpdir="$temp" -Dstardust.home="$root")

# What works on data needs the second compiler, for what is hottest only: it runs for seconds. Logging takes a quarter of a
# second to begin, and what it would say the commands say.
bulk_flags=(-XX:-UseG1GC -XX:+UseSerialGC -XX:TieredStopAtLevel=4 -XX:Tier4InvocationThreshold=50000 -XX:Tier4MinInvocationThreshold=6000
  -XX:Tier4CompileThreshold=150000 -XX:Tier4BackEdgeThreshold=400000
  -Dslf4j.provider=org.slf4j.helpers.NOP_FallbackServiceProvider -Dslf4j.internal.verbosity=WARN)

# Scripts parse the output of these JVMs, so JVM warnings must not go to standard output, which is their default.
tool_flags=("${access_flags[@]}" "${native_flags[@]}" -Xlog:disable -Xlog:all=warning:stderr)

# A main class of chaos-tests that is no command.
java_tool() { # class, arguments
  "$(java_bin)" "${tool_flags[@]}" -cp "$root/chaos-tests/target/classes:$(cat "$root/ops/target/classpath")" "$@"
}

run_java() { # what, arguments of the command line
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
