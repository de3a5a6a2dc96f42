package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DataFingerprintTest {
    private static final String BOOT = "proc/sys/kernel/random/boot_id";
    private static final String DMI = "sys/class/dmi/id/product_uuid";

    @TempDir
    Path root;

    private DataFingerprint fingerprint;

    @BeforeEach
    void accept() throws IOException {
        Path data = Files.createDirectory(root.resolve("data"));
        Files.writeString(DataLayout.identity(data), "id");
        write(BOOT, "first");
        write(DMI, "first");
        fingerprint = new DataFingerprint(data, root.resolve("fingerprint"), root);
        assertFalse(fingerprint.matches());
        fingerprint.accept();
        assertTrue(fingerprint.matches());
    }

    @Test
    void aCopyAtTheSamePathDoesNotMatch() throws IOException {
        Path original = Files.move(fingerprint.data(), root.resolve("original"));
        Path copy = Files.createDirectory(fingerprint.data());
        Files.copy(DataLayout.identity(original), DataLayout.identity(copy), StandardCopyOption.COPY_ATTRIBUTES);
        assertFalse(fingerprint.matches());
    }

    @Test
    void anotherMachineDoesNotMatch() throws IOException {
        for (String id : List.of(DMI, "etc/machine-id")) {
            fingerprint.accept();
            write(id, "second");
            assertFalse(fingerprint.matches(), id);
        }
    }

    @Test
    void aRebootMatchesOnlyWithADmiId() throws IOException {
        write(BOOT, "second");
        assertTrue(fingerprint.matches());
        Files.delete(root.resolve(DMI));
        fingerprint.accept();
        assertTrue(fingerprint.matches());
        write(BOOT, "third");
        assertFalse(fingerprint.matches());
    }

    @Test
    void aRefusalLastsUntilAConfirmation() {
        fingerprint.refuse();
        assertTrue(fingerprint.isRefused());
        assertFalse(fingerprint.matches());
        fingerprint.accept();
        assertFalse(fingerprint.isRefused());
    }

    private void write(String name, String line) throws IOException {
        Files.createDirectories(root.resolve(name).getParent());
        Files.writeString(root.resolve(name), line + "\n");
    }
}
