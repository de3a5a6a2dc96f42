package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.everyday.CommandResult;
import dev.stardust.chaos.everyday.Shell;
import dev.stardust.ops.setup.launch.Installation;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import java.util.zip.ZipOutputStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** A command behaves the same in the resident JVM and in a plain JVM. */
@Tag("linux-portable")
@ExtendWith(PortableNodes.Pair.class)
@Timeout(300)
class LauncherTest {
    /** Arguments that a parser, a shell or a character set could change. */
    private static final String ARGUMENTS =
            "@app.yaml @@a '' '\"q\"' \"'\" -- -d --help '${sys:user.dir}' '%s' \"$(printf 'a\\tb \\303\\244\\377')\"";

    private static final String PRINT_ALL =
            "sh -c 'for a in \"$@\" \"$V\" \"$LC_ALL\"; do echo \"[$a]\"; done; cat' - ";

    @TempDir
    static Path directory;

    private static Shell shell;
    private static Path extraJar;

    /** Installs the launcher with a script that records each start of a plain JVM. */
    @BeforeAll
    static void install(PortableNodes pair) throws Exception {
        Path launcher = Files.createDirectory(directory.resolve("bin")).resolve("stardust");
        Files.copy(Installation.home().resolve("ops/target/bin/stardust"), launcher);
        extraJar = directory.resolve("extra.jar");
        Path plain = Files.writeString(
                Files.createDirectory(directory.resolve("libexec")).resolve("stardust-jvm"),
                """
                #!/bin/sh
                touch '%s/plain'
                unset STARDUST_CALLER_LC_ALL # Inherited from 'stardust test'. The real script overwrites it.
                exec '%s/bin/java' -XX:TieredStopAtLevel=1 %s -cp '%s:%s' dev.stardust.ops.cli.Main "$@"
                """
                        .formatted(
                                directory,
                                System.getProperty("java.home"),
                                String.join(" ", Installation.readingArchive(Installation.Jvm.CLI)),
                                Installation.classPath(),
                                extraJar));
        assertTrue(plain.toFile().setExecutable(true));
        Map<String, String> environment = new HashMap<>(pair.cli().environment());
        environment.putAll(
                Map.of("STARDUST_RESIDENT", "on", "XDG_RUNTIME_DIR", directory.toString(), "LC_ALL", "C.UTF-8"));
        shell = Shell.of(directory, List.of(launcher.toString()), environment);
        Files.writeString(directory.resolve("app.yaml"), "{name: app, vms: [{name: app, image: busybox}]}");
        pair.run("-d", "--name", "launched", "busybox", "sleep", "10000").ok();
    }

    @AfterAll
    static void removeGuest(PortableNodes pair) throws Exception {
        residents().forEach(ProcessHandle::destroyForcibly);
        pair.cli().run("rm", "--force", "launched").ok();
    }

    @BeforeEach
    void awaitResident() throws Exception {
        do {
            shell.type("rm -f plain; $it --version");
            eventually("the resident JVM listens", () -> !sockets().isEmpty());
        } while (Files.exists(directory.resolve("plain")));
    }

    static Stream<Arguments> commands() {
        return Stream.of(
                Arguments.of("$it inspect nothing 2>/dev/null; echo $?", "3"),
                Arguments.of("$it exec launched sh -c 'echo a; echo b >&2; exit 7' 2>err; echo $?; cat err", "a\n7\nb"),
                Arguments.of(
                        "V=$(printf '\\303\\244=') $it exec -e V launched sh -c 'echo $V$#' '' '' '' | od -An -tx1",
                        "c3 a4 3d 32 0a"),
                Arguments.of(
                        "head -c 300000 /dev/urandom >data; $it exec -i launched cat <data | cmp - data; echo $?", "0"),
                Arguments.of("{ echo a; $it exec launched echo b; echo c; } >all; cat all", "a\nb\nc"),
                Arguments.of(comparedWithHost("$it exec -i -e V -e LC_ALL launched"), "same"),
                Arguments.of("$it exec launched sh -c 'echo a >&2; echo b' 2>&-; echo $?", "b\n0"),
                Arguments.of(
                        "$it ps 2>&1 >&-; echo $?",
                        "stardust: cannot write to standard output: Bad file descriptor\n1"),
                Arguments.of("echo kept | { $it exec launched true; cat; }", "kept"),
                Arguments.of("$it exec launched yes 2>/dev/null | head -1", "y"),
                Arguments.of(
                        "$it ps 2>&1 >/dev/full; echo $?",
                        "stardust: cannot write to standard output: No space left on device\n1"),
                Arguments.of("cd bin; $it validate ../app.yaml; $it validate - <../app.yaml", "../app.yaml: ok\n-: ok"),
                Arguments.of(
                        "(for n in 1 2 3 4; do V=$n $it exec -e V launched sh -c 'echo $V' >n$n & done; wait); cat n[1-4]",
                        "1\n2\n3\n4"),
                Arguments.of(
                        signalled(
                                "$it exec launched sh -c 'trap \"exit 9\" TERM; echo up; while sleep .1; do :; done'",
                                "kill $!"),
                        "9"),
                Arguments.of(signalled("env --default-signal=HUP $it events -f", "kill -HUP $!"), "129"),
                Arguments.of(signalled("nohup $it events -f", "kill -HUP $!; kill $!"), "143"));
    }

    /** Returns a script that prints "same" if a guest command gets the same bytes as a command on the host. */
    private static String comparedWithHost(String command) {
        return "export V=\"$(printf '\\376')\"; " + PRINT_ALL + ARGUMENTS + " >wanted </dev/null; " + command + " "
                + PRINT_ALL + ARGUMENTS + " >found <&-; diff -a wanted found && echo same";
    }

    /** Uses the real script that starts a plain JVM, which the packages share. */
    @Test
    @Tag("soak")
    void runPassesExactArgumentsFromADeletedDirectoryInAMissingLocale() throws Exception {
        String run =
                "unset LC_ALL; elsewhere() (mkdir gone; cd gone; rmdir ../gone; LANG=xx_XX.UTF-8 STARDUST_RESIDENT=off '"
                        + Installation.home().resolve("ops/target/bin/stardust") + "' \"$@\"); ";
        assertRuns(run + comparedWithHost("elsewhere run --rm -i -e V -e LC_ALL busybox"), "same", false);
        assertRuns(run + "elsewhere validate version 2>&1", "stardust: cannot read version: check the path", false);
    }

    /** Returns a script that runs {@code action} after the command's first output, and prints the command's exit code. */
    private static String signalled(String command, String action) {
        return "rm -f first; " + command + " >first & until [ -s first ]; do sleep .05; done; " + action
                + "; wait $!; echo $?";
    }

    @ParameterizedTest
    @MethodSource("commands")
    void theResidentJvmRunsTheCommand(String script, String output) throws Exception {
        assertRuns(script, output, false);
    }

    @ParameterizedTest
    @MethodSource("commands")
    @Tag("soak")
    void aPlainJvmGivesTheSameResult(String script, String output) throws Exception {
        assertRuns("export STARDUST_RESIDENT=off; " + script, output, true);
    }

    @Test
    void commandsThatNeedTheirOwnProcessGetAPlainJvm() throws Exception {
        assertRuns("$it validate /dev/fd/5 5<app.yaml", "/dev/fd/5: ok", true);
        assertRuns(
                "script -qec 'stty rows 31 cols 99; $it exec -t launched stty size' /dev/null | grep -ao '31 99'",
                "31 99",
                true);
        assertRuns("STARDUST_RESIDENT=off $it exec launched echo a", "a", true);
    }

    @Test
    void aCallerWithoutTheSecretIsNotServed() throws Exception {
        assertRuns(
                "f=$(echo .stardust-cli-*/*.lock); cp $f secret; head -c 32 /dev/zero >$f; $it exec launched echo a; cp secret $f",
                "a",
                true);
        assertRuns("stat -c %a .stardust-cli-* .stardust-cli-*/*.lock", "700\n600", false);
    }

    @Test
    @Tag("soak")
    void aCommandRunsOnceIfTheResidentJvmIsStuck() throws Exception {
        long pid = residents().get(0).pid();
        assertRuns("kill -STOP " + pid + "; $it exec launched sh -c 'echo a >>/once'; kill -CONT " + pid, "", true);
        assertRuns("$it exec launched sh -c 'sleep .5; cat /once'", "a", false);
    }

    @Test
    void aCommandFailsAndIsNotRepeatedIfTheResidentJvmIsKilled() throws Exception {
        assertRuns(
                signalled(
                        "$it exec launched sh -c 'echo up; sleep 600'",
                        "kill -KILL " + residents().get(0).pid()),
                "125",
                false);
    }

    @Test
    void aTerminatedResidentJvmFinishesItsCommands() throws Exception {
        assertRuns(
                signalled(
                        "$it exec launched sh -c 'echo up; sleep 2; exit 4'",
                        "kill " + residents().get(0).pid()),
                "4",
                false);
        eventually("the JVM has exited", () -> residents().isEmpty());
    }

    @Test
    @Tag("soak")
    void theResidentJvmExitsAfterAnUpgradeAndWhenIdle() throws Exception {
        new ZipOutputStream(Files.newOutputStream(extraJar)).close();
        assertRuns("STARDUST_RESIDENT_IDLE_SECONDS=2 $it exec launched echo a", "a", true);
        eventually("a new JVM listens", () -> !sockets().isEmpty());
        eventually("both JVMs have exited", () -> residents().isEmpty());
        assertEquals(List.of(), sockets());
    }

    private static void assertRuns(String script, String output, boolean plain) throws Exception {
        CommandResult result = shell.type("rm -f plain; " + script);
        assertEquals(output, result.out().strip(), result::toString);
        assertEquals(plain, Files.exists(directory.resolve("plain")), "whether a plain JVM was started");
    }

    private static List<File> sockets() {
        return Stream.of(directory.toFile().listFiles((parent, name) -> name.startsWith(".stardust-cli-")))
                .flatMap(parent -> Stream.of(parent.listFiles((same, name) -> !name.endsWith(".lock"))))
                .toList();
    }

    /** Reads /proc, because Java truncates long command lines. */
    private static List<ProcessHandle> residents() {
        return ProcessHandle.allProcesses()
                .filter(process -> {
                    try {
                        return Files.readString(
                                        Path.of("/proc/" + process.pid() + "/cmdline"), StandardCharsets.ISO_8859_1)
                                .contains("ResidentJvm\0" + directory + "/");
                    } catch (IOException exited) {
                        return false;
                    }
                })
                .toList();
    }
}
