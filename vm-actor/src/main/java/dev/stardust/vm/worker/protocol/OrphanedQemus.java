package dev.stardust.vm.worker.protocol;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.platform.ProcessId;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Kills the QEMU processes of a dead worker on systems whose kernel does not do so. The worker records each child as an
 * empty file {@code child-PID-START} in its directory.
 */
public final class OrphanedQemus {
    private static final Pattern NAME = Pattern.compile("child-([0-9]{1,18})-([0-9]{1,18})");

    private OrphanedQemus() {}

    public static void note(Path worker, long pid) {
        ProcessId.of(pid).ifPresent(child -> {
            try {
                Files.createFile(worker.resolve("child-" + pid + "-" + child.startTicks()));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    /** Does nothing on Linux, where a sandboxed worker must not be able to make the node kill an arbitrary process. */
    public static void kill(Path worker) throws IOException {
        if (HostSystem.IS_LINUX) {
            return;
        }
        try (Stream<Path> files = Files.list(worker)) {
            files.map(file -> NAME.matcher(file.getFileName().toString()))
                    .filter(Matcher::matches)
                    .forEach(
                            name -> new ProcessId(Long.parseLong(name.group(1)), Long.parseLong(name.group(2))).kill());
        }
    }
}
