package dev.stardust.chaos.linux;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import java.io.IOException;
import java.nio.file.Path;

/**
 * Debian's cloud kernel with only the modules that the initramfs contains. Guests cannot tell the difference, and it
 * is much cheaper to import, replicate and encrypt than the whole package.
 */
public final class SmallKernel {
    private SmallKernel() {}

    /** Imports this kernel as {@code debian-cloud}, and builds the image {@code busybox} for it. */
    public static void buildBusybox(Cli cli) throws IOException, InterruptedException {
        LabLinux linux = LabLinux.prepare(LabCache.ofUser());
        try (TemporaryDirectory work =
                TemporaryDirectory.in(Path.of(System.getProperty("java.io.tmpdir")), "stardust-kernel-")) {
            Path modules = linux.copyUsedModules(work.path());
            cli.runLong(
                            "kernel",
                            "import",
                            "--name",
                            "debian-cloud",
                            "--modules",
                            modules.toString(),
                            linux.bzImage().toString())
                    .ok();
        }
        cli.runLong("image", "build", "busybox").ok();
    }
}
