package dev.stardust.vm.snapshot.bundle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SigningKeyTest {
    @TempDir
    private Path directory;

    @Test
    void privateKeyIsOwnerOnlyAndPublicKeyIsWrittenBesideIt() throws IOException {
        Path file = directory.resolve("alice");
        SigningKey made = SigningKey.make(file, "alice");
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
        assertEquals(made.signer(), SigningKey.read(file).signer());
        assertEquals(List.of(made.signer()), Signer.read(directory.resolve("alice.pub")));
        assertThrows(FileAlreadyExistsException.class, () -> SigningKey.make(file, "alice"));
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r-----"));
        refused("chmod 600", () -> SigningKey.read(file));
    }

    @Test
    void readsOneTrustedSignerPerLine() throws IOException {
        Path file = directory.resolve("trusted-signers");
        assertEquals(List.of(), Signer.read(file), "nobody while there is no file");
        SigningKey alice = SigningKey.make(directory.resolve("alice"), "alice");
        Files.writeString(file, "# friends\n\n" + alice.signer().line() + "\n");
        assertEquals(List.of(alice.signer()), Signer.read(file));
        Files.writeString(file, "alice\n");
        refused("has an invalid line", () -> Signer.read(file));
    }

    @Test
    void rejectsInvalidKeyFilesWithAReason() throws IOException {
        Path file = directory.resolve("alice");
        SigningKey.make(file, "alice");
        SigningKey.make(directory.resolve("bob"), "bob");
        refused("not the .pub file", () -> SigningKey.read(directory.resolve("alice.pub")));
        List<String> lines = Files.readAllLines(file);
        Files.write(
                file,
                List.of(
                        lines.get(1),
                        Files.readAllLines(directory.resolve("bob.pub")).get(0)));
        refused("do not match", () -> SigningKey.read(file));
        Files.write(file, List.of(lines.get(1).substring(0, 40), lines.get(2)));
        refused("is damaged", () -> SigningKey.read(file));
        assertThrows(BundleException.class, () -> SigningKey.make(directory.resolve("x"), "two words"));
        assertTrue(Files.notExists(directory.resolve("x")));
    }

    private interface Reader {
        void read() throws IOException;
    }

    private static void refused(String why, Reader reader) {
        IOException refusal = assertThrows(IOException.class, reader::read);
        assertTrue(refusal.getMessage().contains(why), refusal.getMessage());
    }
}
