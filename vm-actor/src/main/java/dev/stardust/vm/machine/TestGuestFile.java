package dev.stardust.vm.machine;

import dev.stardust.cluster.file.AtomicWrite;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;

/** Extracts the built-in test guest, a tiny kernel on the class path, to a file that a VM can boot. */
public final class TestGuestFile {
    private static final String RESOURCE = "/dev/stardust/hypervisor/guest/test-guest.elf";

    private TestGuestFile() {}

    /** Writes the test guest into the directory, unless an identical file is there, and returns its path. */
    public static synchronized Path extract(Path directory) throws IOException {
        byte[] guest;
        try (InputStream in = TestGuestFile.class.getResourceAsStream(RESOURCE)) {
            if (in == null) {
                throw new FileNotFoundException("the test guest is missing: rebuild or reinstall Stardust");
            }
            guest = in.readAllBytes();
        }
        Path file = directory.resolve("test-guest.elf");
        if (Files.exists(file) && java.util.Arrays.equals(Files.readAllBytes(file), guest)) {
            return file;
        }
        Files.createDirectories(directory);
        AtomicWrite.to(file).viaSuffix(".new").write(guest);
        return file;
    }
}
