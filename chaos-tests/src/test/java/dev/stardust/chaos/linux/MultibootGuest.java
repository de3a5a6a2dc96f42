package dev.stardust.chaos.linux;

import dev.stardust.chaos.External;
import java.nio.file.Path;
import java.util.List;

/** Builds a Multiboot kernel that prints its modules and exits. */
final class MultibootGuest {
    private MultibootGuest() {}

    static Path build(Path directory) throws Exception {
        Path kernel = directory.resolve("kernel");
        External.run(
                60,
                List.of(
                        "gcc",
                        "-nostdlib",
                        "-static",
                        "-no-pie",
                        "-m32",
                        "-DFLAGS=3",
                        "-Wl,-Ttext=0x100000,--build-id=none,-z,noseparate-code,-N",
                        "-o",
                        kernel.toString(),
                        "../hypervisor-native/src/test/resources/guests/multiboot1.S"));
        return kernel;
    }
}
