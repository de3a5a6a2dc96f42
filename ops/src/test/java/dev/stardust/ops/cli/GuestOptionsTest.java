package dev.stardust.ops.cli;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class GuestOptionsTest {
    @TempDir
    Path dir;

    @ParameterizedTest
    @CsvSource({
        "exec web ls -l, exec web -- ls -l",
        "exec -it web sh -c x, exec -it web -- sh -c x",
        "exec -it -e A=b web env -i, exec -it -e A=b web -- env -i",
        "exec -eA=b web env -i, exec -eA=b web -- env -i",
        "exec --env=A=b -ie A=b web env, exec --env=A=b -ie A=b web -- env",
        "exec web -- ls -l, exec web -- ls -l",
        "run alpine -it --rm --name x sh -c -d, run alpine -it --rm --name x -- sh -c -d",
        "run alpine --serve, run alpine -- --serve",
        "run alpine --name=x -X, run alpine --name=x -- -X",
        "run -d --memory 1GiB alpine, run -d --memory 1GiB alpine",
        "run --kernel k --name x, run --kernel k --name x",
        "ps a b c, ps a b c"
    })
    void separatesTheGuestCommandFromOptions(String given, String wanted) {
        String[] args = given.split(" ");
        assertArrayEquals(wanted.split(" "), GuestCommandArguments.separated(Main.commandLine(args), args));
    }

    @Test
    void variablesComeFromFilesOptionsAndTheEnvironment() throws Exception {
        Path file = Files.writeString(
                dir.resolve("env"), "\uFEFF# no\r\n\r\n  A=file\r\nB=x=y\r\n # no\r\nHOME\r\nNONE\r\n");
        assertEquals(
                Map.of("A", "option", "B", "x=y", "HOME", "/me", "C", ""),
                CommandOptions.environment(List.of("A=option", "C="), List.of(file), Map.of("HOME", "/me")));
        assertThrows(CliException.class, () -> CommandOptions.environment(List.of("=x"), List.of(), Map.of()));
        assertThrows(
                CliException.class,
                () -> CommandOptions.environment(List.of(), List.of(dir.resolve("none")), Map.of()));
    }

    @Test
    void imagesDefaultToNatAndPublishPortsThere() {
        assertEquals(List.of(Map.of("type", "nat")), NetworkOptions.networks(List.of(), List.of(), true));
        assertEquals(List.of(), NetworkOptions.networks(List.of(), List.of(), false));
        assertEquals(List.of(), NetworkOptions.networks(List.of("none"), List.of(), true));
        assertEquals(
                List.of(Map.of("type", "nat", "ports", List.of("8080:80", "53:53", "0.0.0.0:90-92:1-3/udp"))),
                NetworkOptions.networks(List.of("nat:8080:80"), List.of("53:53/tcp", "0.0.0.0:90-92:1-3/udp"), true));
        for (List<String> bad : List.of(List.of("none"), List.of("bridge:br0"))) {
            assertThrows(CliException.class, () -> NetworkOptions.networks(bad, List.of("1:1"), true));
        }
        CliException alone =
                assertThrows(CliException.class, () -> NetworkOptions.networks(List.of(), List.of("53"), true));
        assertTrue(alone.getMessage().startsWith("-p: expected [ADDRESS:]HOST_PORT:GUEST_PORT"), alone.getMessage());
    }

    @Test
    void generatesAValidVmName() {
        assertTrue(ImageOptions.nameFor("alpine").matches("alpine-[a-z0-9]{6}"));
        assertTrue(ImageOptions.nameFor("a".repeat(40)).matches("[a-z0-9-]{1,40}"));
    }

    @Test
    void controlPControlQIsFoundAndNothingElseIsLost() {
        DetachKeys keys = new DetachKeys();
        assertEquals("a", passed(keys, "a\20"));
        assertEquals("\20b", passed(keys, "b"));
        assertEquals("\20", passed(keys, "\20\20"));
        assertFalse(keys.found());
        assertEquals("", passed(keys, "\21rest"));
        assertTrue(keys.found());
    }

    private static String passed(DetachKeys keys, String typed) {
        return new String(keys.pass(typed.getBytes(StandardCharsets.US_ASCII)), StandardCharsets.US_ASCII);
    }

    @Test
    void rejectsConflictingOptions() {
        CliRun volume = CliRun.of("run", "-v", "/srv", "alpine", "-d");
        assertEquals(GuestSessions.OWN_FAILURE, volume.code());
        assertTrue(volume.err().contains("expected NAME:/path or ./directory:/path"), volume.err());
        CliRun kernel = CliRun.of("run", "alpine", "--kernel", "vmlinuz");
        assertEquals(GuestSessions.OWN_FAILURE, kernel.code());
        assertTrue(kernel.err().contains("an IMAGE defines how it boots"), kernel.err());
        CliRun old = CliRun.of("run", "--name", "x", "--rm");
        assertEquals(CliException.USAGE, old.code());
        assertEquals(CliException.USAGE, CliRun.of("run", "x.iso", "sh").code());
        assertEquals(CliException.USAGE, CliRun.of("cp", "a", "b").code());
    }

    @Test
    void cpusAreWhole() {
        assertEquals(2, new WholeCpus().convert("2.0"));
        CliRun half = CliRun.of("run", "--cpus", "0.5", "alpine");
        assertTrue(half.err().contains("a VM needs a whole number of CPUs"), half.err());
    }
}
