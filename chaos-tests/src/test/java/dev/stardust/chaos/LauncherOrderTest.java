package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.launch.Installation;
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
            mvn() { mkdir -p ops/target; }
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
            echo 'write_packages() { [ -s "$class_lists/worker.classes" ]; }' >>packaging/package.sh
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
        External.run(
                120,
                List.of(
                        "bash",
                        "-euc",
                        MACHINE + commands,
                        "bash",
                        Installation.home().toAbsolutePath().toString(),
                        directory.toString()));
        assertEquals(runs, String.join(" ", Files.readAllLines(directory.resolve("runs"))));
    }
}
