# `stardust test`; sourced by the launcher.

modules="hypervisor-native cluster chunk-actor vm-actor migration scheduler ops chaos-tests"

run_tests() { # test or soak, arguments
  local only="" soak="" maven=(-B)
  [ "$1" = test ] || soak=1
  shift
  local usage="usage: stardust test [--only MODULE|CLASS|unit|demo|chaos|linux|linux-portable|store]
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
  preflight test
  stage "building"
  build
  build_tests
  place_vmm_tests
  rm -rf "$root"/*/target/surefire-reports
  local status=0
  if [ -n "$soak" ]; then
    maven+=('-DexcludedGroups=!soak')
  elif [[ $only == *Test* || -n ${STARDUST_LINUX_CASES:-} ]]; then
    maven+=(-DexcludedGroups=nothing) # What is asked for by its name runs whole.
  fi
  if [ -z "$only" ]; then
    test_all || status=1
  else
    test_part "$only" || status=1
  fi
  java_tool dev.stardust.chaos.report.TestRun "$root" "$in_labs" ${only:+part} ${soak:+part} || status=1
  return "$status"
}

# All tests, also when some fail: the end tells which.
test_all() {
  local status=0 lab_tests="" log="$root/target/lab-tests.log"
  maven+=(-Dmaven.test.failure.ignore=true)
  if [ "$vmm_place" = lab ]; then
    # A lab takes one processor, and most of these tests start JVMs in it: other tests run meanwhile.
    stage "tests of our own VMM begin in a lab machine; their output comes when they have ended"
    mkdir -p "$root/target"
    (cd "$root" && mvn "${maven[@]}" -Dordinary.tests.none=true -Dmaven.compiler.useIncrementalCompilation=false \
      -pl hypervisor-native,vm-actor,migration,ops -am test) >"$log" 2>&1 &
    lab_tests=$!
    maven+=(-Dvmm.tests.none=true)
  fi
  test_part unit || status=1
  if [ -n "$lab_tests" ]; then
    # What depends least on time fills the other processor, and stands back where both want one.
    test_part linux-portable nice || status=1
    maven+=(-Dportable.tests.none=true)
    stage "waiting for the tests of our own VMM"
    wait "$lab_tests" || status=1
    grep -E 'Tests run:|ERROR|FAIL|Flake' "$log" || true
  fi
  # Not beside those: how soon a cluster settles is a matter of processors.
  test_part chaos || status=1
  return "$status"
}

test_part() { # name [what runs it]
  local part=()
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
    *)
      if [[ " $modules " == *" $1 "* ]]; then
        part+=(-pl "$1" -am -Dtest="$(module_tests "$1")")
      else
        part+=(-Dtest="$1")
      fi
      ;;
  esac
  (cd "$root" && ${2:-} mvn "${maven[@]}" "${part[@]}" -Dsurefire.failIfNoSpecifiedTests=false verify) | with_stages
}

# Tests of our own VMM run on this host's KVM where that runs guests, else in a lab machine (docs/testing.md).
place_vmm_tests() {
  local found="false false not asked"
  if [ "$STARDUST_HYPERVISOR" != qemu ]; then
    found=$(timeout 20 "$(java_bin)" "${access_flags[@]}" "${native_flags[@]}" -cp "$(cat "$root/ops/target/classpath")" \
      dev.stardust.hypervisor.machine.KvmProof 2>/dev/null) || found="false false it could not be tried"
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

# So that the last line tells where a machine was that ended without a word.
stage() {
  local available load
  available=$(awk '/^MemAvailable:/{print int($2 / 1024)}' /proc/meminfo)
  read -r load _ </proc/loadavg
  printf 'stardust: %s: %s; %s MiB of memory available, load %s\n' "$(date +%H:%M:%S)" "$1" "$available" "$load"
}

# Tells each stage of Maven's output.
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
