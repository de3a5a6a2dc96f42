# `stardust test`; sourced by the launcher.

modules="hypervisor-native cluster chunk-actor vm-actor migration scheduler ops chaos-tests"
readonly STAGES="$root/target/stages.txt"

run_tests() { # test or soak, arguments
  local only="" soak="" maven=(-B)
  [ "$1" = test ] || soak=1
  shift
  if [ -n "$soak" ]; then require_terminals soak tests "$@"; else require_terminals test "$@"; fi
  local usage="usage: stardust test [--only MODULE|CLASS|unit|lint|demo|chaos|linux|linux-portable|store]
       [--hypervisor auto|kvm|qemu] [--without-kvm] [--linux=auto|host|lab]"
  while [ $# -gt 0 ]; do
    case "$1" in
      --only)
        [ $# -ge 2 ] || { echo "$usage" >&2; exit 2; }
        only=$2
        shift 2
        ;;
      --linux=auto | --linux=host | --linux=lab)
        export STARDUST_LINUX=${1#--linux=}
        shift
        ;;
      *)
        echo "$usage" >&2
        exit 2
        ;;
    esac
  done
  [ -n "$only" ] || : "${STARDUST_NEED_MEMORY_MIB:=6500}" # For both lanes and the lint.
  preflight test
  if [ "$only" = lint ]; then
    build # The dashboard's types come from the built API.
    exec "$root/scripts/lint.sh"
  fi
  mkdir -p "$root/target"
  rm -f "$STAGES"
  stage "building"
  timed "build" build build_tests
  maven+=(-Denforcer.skip -Dexec.skip -Dmaven.main.skip -Dmaven.resources.skip -Dmdep.skip) # The build has done these.
  maven+=(-Dstardust.current.build="$program")
  place_vmm_tests
  rm -rf "$root"/*/target/surefire-reports
  local status=0
  if [ -n "$soak" ]; then
    maven+=('-DexcludedGroups=!soak' -Dmaven.test.failure.ignore=true)
  elif [[ $only == *Test* || -n ${STARDUST_LINUX_CASES:-} ]]; then
    maven+=(-DexcludedGroups=nothing) # A test that is selected by name runs with its soak cases.
  fi
  if [ -z "$only" ]; then
    test_all || status=1
  else
    timed "tests" test_part "$only" || status=1
  fi
  stage "finished after $((SECONDS / 60)) min $((SECONDS % 60)) s"
  java_tool dev.stardust.chaos.report.TestRun "$root" "$in_labs" ${only:+part} ${soak:+part} || status=1
  return "$status"
}

# All tests, also when some fail: the summary lists those. The tests with Linux guests share two nodes, so they run one
# after another, in a lane of their own.
test_all() {
  local status=0 lane lint="" log="$root/target/linux-tests.log" lint_log="$root/target/lint.log"
  maven+=(-Dmaven.test.failure.ignore=true -Dalone.tests.none=true -Dmaven.compiler.useIncrementalCompilation=false)
  [ -n "$soak" ] || maven+=(-Dsurefire.timeout=3600) # A test that hangs fails the run instead of blocking it.
  stage "the tests with Linux guests start in a second lane; its output is in ${log#"$root"/}"
  timed "commands with Linux guests" test_part linux-portable -DtempDir=surefire-beside -Dordinary.tests.none=true \
    -Dvmm.tests.none=true >"$log" 2>&1 &
  lane=$!
  if [ -z "$soak" ]; then
    timed "lint, in idle CPU time" when_idle "$root/scripts/lint.sh" >"$lint_log" 2>&1 &
    lint=$!
  fi
  if [ "$vmm_place" = lab ]; then
    # Each module costs a lab, and the last two have only long tests of the VMM.
    timed "the VMM in lab machines" mvn -f "$root/pom.xml" "${maven[@]}" -Dordinary.tests.none=true \
      -pl "hypervisor-native,vm-actor${soak:+,migration,ops}" -am -Dtest="$(vmm_tests)" \
      -Dsurefire.failIfNoSpecifiedTests=false test || status=1
    maven+=(-Dvmm.tests.none=true)
  fi
  timed "Linux on the VMM" test_part linux -Dordinary.tests.none=true -Dvmm.tests.none=true || status=1
  timed "modules" test_part unit || status=1
  maven+=(-Dlinux.tests.none=true)
  # The clusters in one JVM mostly wait, and their 120 s leases do not expire on a busy machine.
  timed "clusters in one JVM" test_part jvm || status=1
  stage "waiting for the second lane"
  wait "$lane" || status=1
  grep -E '^stardust: |Tests run:|ERROR|FAIL|Flake' "$log" || true
  # Not beside the Linux guests: with so many nodes and guests at once, all of them approach their timeouts.
  timed "nodes, clusters and commands" test_part chaos-without-jvm || status=1
  # These kill hosts and wait for the cluster to recover, which other clusters would delay.
  timed "tests that run alone" test_part chaos -Dordinary.tests.none=true -Dalone.tests.none=false || status=1
  if [ -n "$lint" ]; then
    stage "waiting for the lint"
    wait "$lint" || status=1
    cat "$lint_log"
  fi
  return "$status"
}

# Runs a command that gets only idle CPU time. Linux shares the CPUs by session before it looks
# at a process's niceness, so the command needs a session of its own with the lowest weight.
when_idle() { # command...
  setsid --wait nice -n 19 sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec "$@"' sh "$@"
}

# Prints the classes with the tag kvm. Loading all other classes to read their tags is slow in a lab.
vmm_tests() {
  grep -rlF --include='*Test.java' '@Tag("kvm")' "$root"/*/src/test/java | sed 's|.*/src/test/java/||; s|\.java$||; s|/|.|g' | paste -sd, -
}

# Some sandboxes bind-mount only /dev/ptmx, and the kernel then cannot find the devpts directory next to it.
require_terminals() { # the command line
  ! (: <>/dev/ptmx) 2>/dev/null || return 0
  local fix='mount --bind /dev/pts/ptmx /dev/ptmx'
  if unshare --mount sh -c "$fix && : <>/dev/ptmx" 2>/dev/null; then
    echo "stardust: /dev/ptmx cannot open terminals, so the tests use /dev/pts/ptmx in a private mount namespace"
    exec unshare --mount sh -c "$fix"' && exec "$@"' sh "$root/stardust" "$@"
  fi
  echo "stardust: the tests need pseudo terminals, but /dev/ptmx cannot open any. Mount devpts at /dev/pts, then run: $fix" >&2
  exit "$EXIT_REFUSED"
}

test_part() { # name, further options of Maven
  local part=("${@:2}")
  case "$1" in
    unit) part+=(-pl '!chaos-tests') ;;
    demo) part+=(-pl chaos-tests -am -Dtest='Demo*Test') ;;
    store)
      local parts="chunk file format manifest memory offline store volume" tests="dev.stardust.chaos.store.**" package
      tests+=",ImageStoreCommandsTest,ImageInspectCommandTest,VolumeCommandTest,FilesCommandTest"
      for package in $parts; do tests+=",dev.stardust.chunk.$package.**"; done
      part+=(-pl chaos-tests -am -Dtest="$tests")
      ;;
    linux-portable) part+=(-pl chaos-tests -am -Dtest='dev.stardust.chaos.linux.**') ;;
    linux) part+=(-pl chaos-tests -am -Dtest=LinuxTest) ;;
    chaos) part+=(-pl chaos-tests -am -Dtest='dev.stardust.chaos.**') ;;
    jvm) part+=(-pl chaos-tests -am -Dtest='dev.stardust.chaos.jvm.**') ;;
    chaos-without-jvm) part+=(-pl chaos-tests -am -Dtest='dev.stardust.chaos.**,!dev.stardust.chaos.jvm.**') ;;
    *)
      if [[ " $modules " == *" $1 "* ]]; then
        part+=(-pl "$1" -am -Dtest="$(module_tests "$1")")
      else
        part+=(-Dtest="$1")
      fi
      ;;
  esac
  (cd "$root" && mvn "${maven[@]}" "${part[@]}" -Dsurefire.failIfNoSpecifiedTests=false verify) | with_stages
}

# Tests of our own VMM run on this host's KVM where that runs guests, else in a lab machine (docs/internals/testing.md).
place_vmm_tests() {
  local found="false false not checked"
  if [ "$STARDUST_HYPERVISOR" != qemu ]; then
    found=$(timeout 20 "$java" "${tool_flags[@]}" -cp "$(cat "$root/ops/target/classpath")" \
      dev.stardust.hypervisor.machine.KvmProof 2>/dev/null) || found="false false the probe failed"
  fi
  case "$STARDUST_HYPERVISOR $found" in
    kvm* | auto\ true*)
      vmm_place=host in_labs=""
      echo "stardust: tests of our own VMM run on this host's KVM"
      ;;
    *)
      vmm_place=lab in_labs=vmm
      echo "stardust: tests of our own VMM run in lab machines; this host's KVM: ${found#* * }"
      export STARDUST_LINUX=${STARDUST_LINUX:-lab}
      rm -rf "$root"/chaos-tests/target/lab-java
      maven+=(-Dvmm.tests.jvm="$(java_tool dev.stardust.chaos.lab.LabJava "$root/chaos-tests/target/lab-java")")
      maven+=(-Dvmm.tests.reruns=1)
      ;;
  esac
  case "${STARDUST_LINUX:-auto} $found" in
    lab* | auto\ true\ false*) in_labs+=,linux ;;
  esac
}

# Prints the stage with memory and load, so that the last line shows the state of a machine that crashed.
stage() {
  local available load
  available=$(awk '/^MemAvailable:/{print int($2 / 1024)}' /proc/meminfo)
  read -r load _ </proc/loadavg
  printf 'stardust: %s: %s; %s MiB of memory available, load %s\n' "$(date +%H:%M:%S)" "$1" "$available" "$load"
}

# Runs a stage, and records its time for the summary. Call it as a condition to record a failed stage too.
timed() { # name, command...
  local name=$1 start=$SECONDS status
  shift
  "$@"
  status=$?
  echo "$((SECONDS - start)) $name" >>"$STAGES"
  return "$status"
}

# Passes Maven's output through and announces each stage.
with_stages() {
  local line part='--- .*surefire.*:test \((.*)\) @ ([a-z-]+) ---'
  while IFS= read -r line; do
    if [[ $line =~ $part ]]; then stage "tests of ${BASH_REMATCH[2]}, ${BASH_REMATCH[1]}"; fi
    printf '%s\n' "$line"
  done
}

# A pattern that matches the module's test classes only: the modules it needs are built, not tested.
module_tests() {
  (cd "$root/$1/src/test/java" && find . -name '*Test.java') | sed 's|^\./||; s|\.java$||; s|/|.|g' | paste -sd, -
}
