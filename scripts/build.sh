# Builds when a source is newer than the last build, and starts Java; sourced by the launcher.

program=$root/ops/target
java=java
if [ -n "${JAVA_HOME:-}" ] && [ -x "$JAVA_HOME/bin/java" ]; then java=$JAVA_HOME/bin/java; fi
# shellcheck source=scripts/jvm.sh
source "$root/scripts/jvm.sh"
[ "${#access_flags[@]}" -eq 0 ] || export MAVEN_OPTS="${access_flags[*]} ${MAVEN_OPTS:-}"

readonly LIB="$root/ops/target/lib"
readonly STAMP="$root/ops/target/stardust-build"
readonly TESTS_STAMP="$root/chaos-tests/target/stardust-build"
readonly WITHOUT_QEMU="$root/ops/target/archives/without-qemu"

# Compares the times of files, not of directories: an editor's swap file must not cause a build.
newer_sources() { # stamp, path patterns...
  local stamp=$1
  shift
  find "$root/pom.xml" "$root"/*/pom.xml "$@" -type f -newer "$stamp" -print -quit 2>/dev/null
}

main_sources() {
  local path
  for path in "$root"/{hypervisor-native,cluster,chunk-actor,vm-actor,migration,scheduler,ops}/src/*; do
    [[ $path == */src/test ]] || printf '%s\n' "$path"
  done
}

built() { [ -e "$STAMP" ]; }

# Builds the product if a source has changed. The optional command runs afterwards, while the class archives are created.
build() { # [command...]
  local sources beside status=0
  mapfile -t sources < <(main_sources)
  if built && [ -z "$(newer_sources "$STAMP" "${sources[@]}")" ]; then
    complete_class_archives
    "$@"
    return
  fi
  preflight_owner "$program"
  preflight_build
  echo "stardust: building (the first build downloads libraries from Maven Central and npm)"
  local start=$SECONDS
  # Maven leaves the jars of other versions behind, and they would get on the class path.
  rm -f "$STAMP" "$TESTS_STAMP" "$program"/ops-*.jar "$LIB"/*.jar
  (cd "$root" && mvn -B -q -T 2 -Dmaven.test.skip=true -pl ops -am package) || {
    echo "stardust: the build failed; run: mvn -B -DskipTests -pl ops -am package" >&2
    exit 1
  }
  class_path >"$program/classpath"
  source_commit >"$program/commit"
  "$@" &
  beside=$!
  dump_class_archives
  touch "$STAMP"
  wait "$beside" || status=$?
  [ "$status" -ne 0 ] || echo "stardust: built in $((SECONDS - start)) s"
  return "$status"
}

# Prints a hash that changes when a file below these paths is added, changed or removed.
files_state() { # paths...
  { find "$@" -type f -printf '%p %s %m %T@\n' 2>/dev/null || true; } | LC_ALL=C sort | sha256sum
}

stamp_matches() { [ -e "$1" ] && [ "$(<"$1")" = "$2" ]; } # stamp, content

# The demo's checks, the soaks and the benchmarks live in chaos-tests. Runs Maven only if a source has changed or a
# module was cleaned, so that the parts of a soak share one build.
build_tests() {
  local sources
  preflight_owner "$program"
  sources=$(files_state "$root"/{.mvn,pom.xml,src} "$root"/*/{pom.xml,src})
  ! stamp_matches "$TESTS_STAMP" "$sources $(class_directories)" || return 0
  rm -f "$TESTS_STAMP"
  (cd "$root" && mvn -B -q -T 2 -DskipTests -pl chaos-tests -am package) || return
  echo "$sources $(class_directories)" >"$TESTS_STAMP"
}

class_directories() { echo "$root"/*/target/{classes,test-classes}; }

# Prints the commit for --version. A source archive has none, even if it was unpacked inside another repository.
source_commit() {
  { [ -e "$root/.git" ] && git -C "$root" describe --always --abbrev=8 --dirty --exclude='*' 2>/dev/null; } || echo unknown
}

# Class data archives (CDS) make the CLI, nodes and workers start faster, and are optional. They are recorded in a
# training run on two temporary nodes, which takes half a minute.
dump_class_archives() {
  local archives="$root/ops/target/archives" log="$root/ops/target/rehearsal.log"
  rm -rf "$archives"
  mkdir -p "$archives"
  has_qemu || touch "$WITHOUT_QEMU"
  local class_path
  class_path=$(cat "$root/ops/target/classpath")
  # The CLI's archive is a static one: picocli's classes are of a version that JDK 17 leaves out of dynamic ones, and out of
  # static ones too if a lambda in the list has them linked.
  { STARDUST_JAVA_OPTIONS="-XX:TieredStopAtLevel=1 ${STARDUST_JAVA_OPTIONS:-}" \
    "$java" "${cli_flags[@]}" "${native_flags[@]}" -XX:DumpLoadedClassList="$archives/cli.classes" -cp "$class_path" \
    dev.stardust.ops.cli.Rehearsal "$archives" &&
    sed -i '/^@lambda-proxy.*picocli/d' "$archives/cli.classes" &&
    dump_static_archive "$archives/cli.classes" "$class_path" "$archives/cli.jsa"; } >"$log" 2>&1 ||
    echo "stardust: cannot create the Java class archives, so commands and nodes will start more slowly; see $log" >&2
}

has_qemu() { command -v qemu-system-x86_64 >/dev/null; }

# A training run without a hypervisor starts no worker. Repeats such a run once, after QEMU was installed.
complete_class_archives() {
  if [ -w "$WITHOUT_QEMU" ] && [ ! -s "$program/archives/worker.classes" ] && has_qemu; then repeat_training_run; fi
}

repeat_training_run() {
  preflight_owner "$program"
  echo "stardust: recording the Java classes that the last build could not record" >&2
  dump_class_archives
}

# Scripts parse the output of these JVMs, so JVM warnings must not go to standard output, which is their default.
tool_flags=("${access_flags[@]}" "${native_flags[@]}" -Xlog:disable -Xlog:all=warning:stderr)

# Runs a main class of chaos-tests that is not a command.
java_tool() { # class, arguments
  "$java" "${tool_flags[@]}" -cp "$root/chaos-tests/target/classes:$(cat "$root/ops/target/classpath")" "$@"
}

run_java() { # program, command-line arguments
  local what=$1
  shift
  case "$what" in
    cli | demo) run_cli "$(<"$program/classpath")" "$@" ;;
    tools)
      local flags=(-Djava.io.tmpdir="$temp" -Dstardust.home="$root" "${access_flags[@]}" "${native_flags[@]}")
      exec "$java" "${flags[@]}" \
        -cp "$root/chaos-tests/target/classes:$root/chaos-tests/target/test-classes:$(cat "$root/ops/target/classpath")" \
        dev.stardust.chaos.Tools "$@"
      ;;
  esac
}
