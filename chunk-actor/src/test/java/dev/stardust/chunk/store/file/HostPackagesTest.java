package dev.stardust.chunk.store.file;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HostPackagesTest {
    @Test
    void suggestsTheHostsPackageManager(@TempDir Path programs) throws IOException {
        assertEquals("on Debian, the package is tar", HostPackages.install("tar", programs));
        Files.createFile(programs.resolve("dnf"));
        assertEquals("dnf install qemu-img", HostPackages.install("qemu-utils", programs));
        assertEquals("dnf install tar", HostPackages.install("tar", programs));
        Files.createFile(programs.resolve("apt-get"));
        assertEquals("apt-get install qemu-utils", HostPackages.install("qemu-utils", programs));
    }
}
