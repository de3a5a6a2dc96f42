package dev.stardust.chaos.linux;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chunk.file.TemporaryDirectory;
import dev.stardust.vm.initramfs.Initramfs;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Debian's cloud kernel with only the modules that the initramfs contains. Guests cannot tell the difference, and it
 * is much cheaper to import, replicate and encrypt than the whole package.
 */
public final class SmallKernel {
    private static final Pattern IN_INITRAMFS = Pattern.compile("modules/[0-9]+-(\\w+)\\.ko\0");

    private SmallKernel() {}

    /** Imports this kernel as {@code debian-cloud}, and builds the image {@code busybox} for it. */
    public static void buildBusybox(Cli cli) throws IOException, InterruptedException {
        LabLinux linux = LabLinux.prepare(LabCache.ofUser());
        try (TemporaryDirectory work =
                TemporaryDirectory.in(Path.of(System.getProperty("java.io.tmpdir")), "stardust-kernel-")) {
            Path modules = copyUsedModules(linux.modules().folder(), work.path());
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

    /** Returns the copy of {@code lib/modules/VERSION}. */
    private static Path copyUsedModules(Path all, Path work) throws IOException {
        Path initramfs = work.resolve("initramfs");
        Initramfs.own(all, initramfs);
        Set<String> used = IN_INITRAMFS
                .matcher(Files.readString(initramfs, StandardCharsets.ISO_8859_1))
                .results()
                .map(module -> module.group(1))
                .collect(Collectors.toSet());
        Path copy = work.resolve(all.getFileName());
        try (Stream<Path> files = Files.walk(all)) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                String name = file.getFileName().toString();
                if (name.startsWith("modules.")
                        || used.contains(name.replaceFirst("\\.ko.*", "").replace('-', '_'))) {
                    Path target = copy.resolve(all.relativize(file));
                    Files.createDirectories(target.getParent());
                    Files.copy(file, target);
                }
            }
        }
        return copy;
    }
}
