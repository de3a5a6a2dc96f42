package dev.stardust.vm.actor;

import dev.stardust.vm.start.TestGuestFile;
import java.io.IOException;
import java.nio.file.Path;

/** Extracts the built-in test guest, a tiny kernel on the class path, to a file that a VM can boot. */
public final class TestGuest {
    private TestGuest() {}

    /** Writes the test guest into the directory, unless an identical file is there, and returns its path. */
    public static synchronized Path extract(Path folder) throws IOException {
        return TestGuestFile.extract(folder);
    }
}
