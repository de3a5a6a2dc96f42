# `stardust test`; sourced by the launcher.

modules="hypervisor-native cluster chunk-actor vm-actor migration scheduler ops chaos-tests"
readonly STAGES="$root/target/stages.txt"
readonly LOGS="$root/target/test-logs"

run_tests() { # test or soak, arguments
  local only="" soak="" delay=0 maven=(-B)
  [ "$1" = test ] || soak=1
  shift
  if [ -n "$soak" ]; then require_terminals soak tests "$@"; else require_terminals test "$@"; fi
  local usage="usage: stardust test [--only MODULE|CLASS|unit|lint|demo|chaos|linux|linux-portable|store]
       [--hypervisor auto|kvm|qemu] [--without-kvm] [--linux=auto|host|lab] [--delayed-views]"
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
      --delayed-views)
        delay=200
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
  export STARDUST_STATE_DELAY_MS=$delay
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

# All tests, also when some fail: the summary lists those. Tests wait for much of their time, so two lanes share the CPUs.
test_all() {
  local status=0 lane lanes=() lint="" progress=""
  maven+=(-Dmaven.test.failure.ignore=true -Dalone.tests.none=true -Dmaven.compiler.useIncrementalCompilation=false)
  rm -rf "$LOGS"
  mkdir "$LOGS"
  echo "stardust: the output of the tests is in ${LOGS#"$root"/}/"
  # Each background job gets a process group, so that an interrupt ends all its processes.
  trap 'for job in $(jobs -p); do kill -- "-$job" 2>/dev/null; done' EXIT
  set -m
  if [ -z "$soak" ]; then
    maven+=(-Dsurefire.timeout=3600) # A test that hangs fails the run instead of blocking it.
    logged lint "lint, in idle CPU time" when_idle "$root/scripts/lint.sh" &
    lint=$!
    show_progress &
    progress=$!
  fi
  for lane in linux_lane module_lane; do
    "$lane" &
    lanes+=($!)
  done
  set +m
  for lane in "${lanes[@]}"; do wait "$lane" || status=1; done
  maven+=(-Dvmm.tests.none=true -Dlinux.tests.none=true)
  # Not in a third lane: nodes and guests use CPU time for as long as they run, so all would take far longer and time out.
  logged nodes "nodes, clusters and commands" test_part chaos-without-jvm || status=1
  # These kill hosts and wait for the cluster to recover, which other clusters would delay.
  logged alone "tests that run alone" test_part chaos -Dordinary.tests.none=true -Dalone.tests.none=false || status=1
  if [ -z "$soak" ]; then
    if wait "$lint"; then tail -n 1 "$LOGS/lint.log"; else status=1; fi
    kill -- "-$progress"
  fi
  grep -h '^stardust: retried' "$LOGS"/*.log || true
  grep -rlZE --include='*.txt' '<<< (FAILURE|ERROR)!' "$root"/*/target/surefire-reports | xargs -0r head -v -n 200 || true
  return "$status"
}

linux_lane() {
  logged linux "commands with Linux guests" test_part linux-portable -DtempDir=surefire-linux \
    -Dordinary.tests.none=true -Dvmm.tests.none=true
}

module_lane() {
  local status=0
  if [ "$vmm_place" = lab ]; then
    # Each module costs a lab, and the last two have only long tests of the VMM.
    logged vmm "the VMM in lab machines" mvn -f "$root/pom.xml" "${maven[@]}" -Dordinary.tests.none=true \
      -pl "hypervisor-native,vm-actor${soak:+,migration,ops}" -am -Dtest="$(vmm_tests)" \
      -Dsurefire.failIfNoSpecifiedTests=false test || status=1
    maven+=(-Dvmm.tests.none=true)
  fi
  logged lab "Linux on the VMM" test_part linux -Dordinary.tests.none=true -Dvmm.tests.none=true || status=1
  logged modules "modules" test_part unit || status=1
  # The clusters in one JVM mostly wait, and their 120 s leases do not expire on a busy machine.
  logged jvm "clusters in one JVM" test_part jvm -Dlinux.tests.none=true || status=1
  return "$status"
}

# Runs a stage with its output in a file. Shows the end of that file if the stage fails without a test's report.
logged() { # file, name, command...
  local log="$LOGS/$1.log"
  stage "$2"
  timed "${@:2}" >"$log" 2>&1 </dev/null && return 0
  tail -v -n 100 "$log"
  return 1
}

# Also ends if the launcher is killed.
show_progress() {
  local start=$SECONDS
  while sleep 60 && kill -0 $$ 2>/dev/null; do
    "$root/scripts/test-progress.sh" "$root" $((SECONDS - start))
  done
}

# Runs a command that gets only idle CPU time. Linux shares the CPUs by session before it looks
# at a process's niceness, so the command needs a session of its own with the lowest weight.
when_idle() { # command...
  setsid nice -n 19 sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec "$@"' sh "$@" &
  trap 'kill -- "-$!"' TERM
  wait $!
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
      local parts="chunk format manifest tier.memory offline store volume" tests="dev.stardust.chaos.store.**" package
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
