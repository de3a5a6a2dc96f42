package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs a copy of the launcher on a simulated new machine without KVM. Maven, Java and apt are mocks. */
class LauncherOrderTest {
    private static final String MACHINE =
            """
            cd "$2"
            cp -R "$1"/{stardust,scripts,packaging} .
            cat >>scripts/build.sh <<'MOCKS'
            has_qemu() { [ -e qemu ]; }
            want() { [ "$1" != qemu-system-x86_64 ] || has_qemu || echo "$2"; }
            apt-get() { [[ $* != *qemu* ]] || touch qemu; }
            apt-cache() { return 1; }
            id() { echo 0; }
            preflight_machine() { :; }; preflight_kvm() { :; }; preflight_build() { :; }; run_java() { :; }
            mvn() {
              mkdir -p {ops,chaos-tests}/target/classes
              [[ $* != *chaos-tests* ]] || { echo tests >>builds; [ -z "${BROKEN:-}" ]; }
            }
            java=mock_java
            mock_java() {
              case "$*" in
                *--needs*) echo qemu ;;
                *Rehearsal*)
                  [ -z "${BROKEN:-}" ] || { echo failed >>runs; return 1; }
                  echo class | tee ops/target/archives/{cli,node}.classes
                  if has_qemu; then echo full | tee ops/target/archives/worker.classes; else echo partial; fi >>runs
                  ;;
              esac
            }
            MOCKS
            cat >>packaging/package.sh <<'MOCKS'
            write_packages() {
              [ -s "$class_lists/worker.classes" ]
              mkdir -p "$1"
              echo package | tee -a builds >"$1/stardust-1.tar.gz"
            }
            MOCKS
            mkdir -p docs ops/src/test
            touch ops/src/test/old
            s() { ./stardust "$@"; }
            """;

    @ParameterizedTest
    @CsvSource({
        "s up; s package tar, full",
        "s node start; s package tar, full",
        "s ps; s build; s package tar, partial full",
        "s build; s up; s up, partial full",
        "s build; s demo, partial full",
        "s bench tokens, partial full",
        "BROKEN=1 s up; s up; s build, failed",
        "BROKEN=1 s up; s package tar, failed full"
    })
    void trainingRunIsRepeatedOnlyWhenThatHelps(String commands, String runs, @TempDir Path directory)
            throws IOException {
        assertEquals(runs, run(commands, directory, "runs"));
    }

    @ParameterizedTest
    @CsvSource({
        "s chaos; touch docs/new; s soak kills, tests",
        "s chaos; echo edit >ops/src/test/old; s chaos; rm ops/src/test/old; s chaos, tests tests tests",
        "s chaos; rmdir ops/target/classes; s chaos, tests tests",
        "BROKEN=1 s chaos || s chaos, tests tests",
        "s package tar; s chaos; s package tar | grep stardust-1.tar.gz, package tests",
        "s package tar; touch docs/new; s package tar; rm target/packages/*; s package tar, package package package",
        "s package tar; rm ops/target/stardust-build; s package tar, package package"
    })
    void buildIsRepeatedOnlyAfterAChange(String commands, String builds, @TempDir Path directory) throws IOException {
        assertEquals(builds, run(commands, directory, "builds"));
    }

    private static String run(String commands, Path directory, String log) throws IOException {
        External.run(
                120,
                List.of(
                        "bash",
                        "-euc",
                        MACHINE + commands,
                        "bash",
                        Installation.home().toAbsolutePath().toString(),
                        directory.toString()));
        return String.join(" ", Files.readAllLines(directory.resolve(log)));
    }
}
