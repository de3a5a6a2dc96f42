package dev.stardust.cluster.security.keys;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class HostKeysTest {
    private static final String OLD = "a".repeat(32);
    private static final String NEW = "b".repeat(32);

    @TempDir
    Path directory;

    private final ClusterKey key = ClusterKey.generate();

    private Path file() {
        return directory.resolve("cluster.key");
    }

    private Path mark() {
        return directory.resolve("encrypted");
    }

    private HostKeys open(String masters) throws IOException {
        HostKeys keys = new HostKeys(file(), mark());
        keys.useMasterKeys(masters);
        return keys;
    }

    private HostKeys encryptedHost() throws IOException {
        HostKeys keys = open(OLD);
        keys.install(key.encoded());
        keys.markEncrypted();
        return keys;
    }

    @Test
    void plainKeyFileIsWrappedAndOverwritten() throws IOException {
        String secret =
                Files.readString(Files.write(file(), key.encoded())).strip().split(" ", -1)[2];
        try (InputStream formerBlocks = Files.newInputStream(file())) {
            open(OLD).markEncrypted();
            assertEquals(Optional.of(key.id()), open(OLD).id());
            assertFalse(Files.readString(file()).contains(secret));
            assertFalse(new String(formerBlocks.readAllBytes(), StandardCharsets.US_ASCII).contains(secret));
        }
    }

    @Test
    void backupThatIsAHardLinkIsNotOverwritten() throws IOException {
        Path backup = Files.createLink(directory.resolve("backup"), Files.write(file(), key.encoded()));
        open(OLD).markEncrypted();
        assertArrayEquals(key.encoded(), Files.readAllBytes(backup));
    }

    @Test
    void rotationKeepsTheDataKeyWhereverItIsInterrupted() throws IOException {
        HostKeys running = encryptedHost();
        byte[] before = Files.readAllBytes(file());
        assertThrows(IOException.class, () -> running.useMasterKeys("too short"));
        running.useMasterKeys(NEW);
        for (byte[] afterCrash : List.of(Files.readAllBytes(file()), before)) {
            Files.write(file(), afterCrash);
            assertArrayEquals(running.dataKey(), open(NEW + "\n" + OLD).dataKey());
            assertArrayEquals(running.dataKey(), open(NEW).dataKey());
            assertTrue(open(OLD).whyLocked().isPresent());
        }
    }

    @Test
    void wrongKeysChangeNothingAndTheRecoveryKeyUnlocks() throws IOException {
        byte[] dataKey = encryptedHost().dataKey();
        String before = Files.readString(file());
        HostKeys locked = open(NEW);
        assertTrue(locked.whyLocked().orElseThrow().endsWith("another master key"));
        assertThrows(
                IOException.class, () -> locked.install(ClusterKey.generate().encoded()));
        assertEquals(before, Files.readString(file()));
        locked.install(key.encoded());
        assertArrayEquals(dataKey, open(NEW).dataKey());
        Files.delete(file());
        assertTrue(open(NEW).whyLocked().orElseThrow().endsWith("is missing"));
    }

    @Test
    void formatsAreStable() throws IOException {
        Files.writeString(
                file(),
                "stardust-wrapped-key-1 7dac60df8d33f30c44669ef9262f17f5 e60b305d8dd4e053b3da6a62"
                        + "f5e18998:zX8_cNICaSCJ0gKsY-Er6NEZwtTQTz_p9D1Y2lhJwaVg9saBanDaDkQDB0STquc_dmy8BVh"
                        + "qQKu0DTfcezDjljLpalcvl_5917g52DOLKwlVVBd_FqsXRLh1_lHvP127mdAfA0M-G4o4mD2FQjMW5jm"
                        + "xo_Lk6ilJVP4fD6e2G3afwylJW4YRzQR0QVqsOZLnH7havYg");
        HexFormat hex = HexFormat.of();
        assertEquals(
                "ba9cc05e3dc31e18acdb1c980e5870f9446211d08285251ad5e29654a9825770",
                hex.formatHex(open(OLD).dataKey()));
        assertArrayEquals(
                new byte[] {1, 2, 3},
                open(OLD)
                        .plain(hex.parseHex(
                                "02e81664f9a38344fb901e0f2e0c78ff509f78291a950215871213e79c82b97d8322a838")));
    }

    @Test
    void temporaryKeyFileOfACrashIsErased() throws IOException {
        Path left = Files.write(Files.createTempFile(directory, "key", ".tmp"), key.encoded());
        try (InputStream formerBlocks = Files.newInputStream(left)) {
            open(OLD);
            assertFalse(Files.exists(left));
            assertArrayEquals(new byte[key.encoded().length], formerBlocks.readNBytes(key.encoded().length));
        }
    }

    @Test
    void damagedMarkIsRepairedAndNewerMarkIsRefused() throws IOException {
        encryptedHost();
        String intact = Files.readString(mark());
        for (String damaged : List.of(
                "", intact.substring(0, 30), intact.replace("-1", "-3"), intact.replace(key.id(), "0".repeat(32)))) {
            Files.writeString(mark(), damaged);
            assertThrows(IOException.class, () -> open(NEW)
                    .install(ClusterKey.generate().encoded()));
            assertEquals(Optional.empty(), open(OLD).whyLocked());
            Files.delete(file());
            assertTrue(open(OLD).whyLocked().isPresent());
            HostKeys wrong = open(OLD);
            wrong.install(ClusterKey.generate().encoded());
            wrong.repairMark(key.id());
            assertTrue(open(OLD).whyLocked().isPresent(), "the key of another cluster is not stored");
            assertEquals(damaged, Files.readString(mark()));
            HostKeys right = open(OLD);
            right.install(key.encoded());
            assertEquals(Optional.empty(), right.whyLocked());
            right.repairMark(key.id());
            assertEquals(intact, Files.readString(mark()));
        }
        Files.writeString(mark(), HostKeys.withChecksum("stardust-encrypted-2 " + key.id()));
        assertThrows(IOException.class, open(OLD)::whyLocked);
    }

    @Test
    void joinStoresNothingUntilItSucceeds() throws IOException {
        HostKeys joining = open(OLD);
        joining.useForJoin(key.encoded());
        byte[] message = joining.encrypt(new byte[] {1});
        assertTrue(joining.isHostEncrypted());
        assertArrayEquals(new String[0], directory.toFile().list());
        joining.markEncrypted();
        assertArrayEquals(new byte[] {1}, open(OLD).decrypt(message));
    }

    @Test
    @Tag("soak")
    @Timeout(120)
    void killDuringRotationKeepsTheLastAcknowledgedOrTheNextMasterKey() throws Exception {
        byte[] dataKey = encryptedHost().dataKey();
        for (int round = 1; round <= 3; round++) {
            Process child = new ProcessBuilder(
                            ProcessHandle.current().info().command().orElseThrow(),
                            "-XX:TieredStopAtLevel=1",
                            "-cp",
                            System.getProperty("java.class.path"),
                            Rotator.class.getName(),
                            file().toString(),
                            mark().toString())
                    .redirectError(ProcessBuilder.Redirect.INHERIT)
                    .start();
            int acknowledged = 0;
            try (BufferedReader out = child.inputReader()) {
                for (String line = out.readLine(); line != null; line = out.readLine()) {
                    acknowledged = Integer.parseInt(line);
                    if (acknowledged == 5) {
                        Thread.sleep(round); // Varies the step that is interrupted.
                        child.toHandle().destroyForcibly();
                    }
                }
            } finally {
                child.destroyForcibly().waitFor();
            }
            assertTrue(acknowledged >= 5);
            HostKeys restarted = open(NEW + (acknowledged + 1) + "\n" + NEW + acknowledged);
            assertArrayEquals(dataKey, restarted.dataKey());
            assertEquals(
                    Set.of("cluster.key", "encrypted"),
                    Set.of(directory.toFile().list()));
            restarted.useMasterKeys(OLD);
        }
    }

    /** Rotates the master key until it is killed, and prints the number of each finished rotation. */
    static final class Rotator {
        public static void main(String[] args) throws IOException {
            HostKeys keys = new HostKeys(Path.of(args[0]), Path.of(args[1]));
            keys.useMasterKeys(OLD);
            for (int n = 1; !System.out.checkError(); n++) {
                keys.useMasterKeys(NEW + n);
                System.out.println(n);
            }
        }
    }
}
