package dev.stardust.chaos.bench;

import dev.stardust.ops.demo.LocalCluster.Member;
import dev.stardust.vm.layout.DataLayout;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Reads the pause of a migrated guest from QEMU's own timestamps, which the workers log. */
public final class QemuPause {
    private QemuPause() {}

    /** Returns the pause of the VM's latest migration between these nodes, in microseconds. */
    public static long us(String vm, Member source, Member target) throws IOException {
        return resumedUs(vm, target) - latestUs(vm, "STOP", source);
    }

    /** Returns when the VM last resumed on this node after a migration, in microseconds since 1970. */
    public static long resumedUs(String vm, Member target) throws IOException {
        return latestUs(vm, "RESUME", target);
    }

    private static long latestUs(String vm, String event, Member node) throws IOException {
        Pattern line = Pattern.compile("migration of " + vm + ": " + event + " at (\\d+) us");
        StringBuilder logs = new StringBuilder();
        try (Stream<Path> workers = Files.list(DataLayout.workers(node.data()))) {
            for (Path log : workers.map(worker -> worker.resolve("log"))
                    .filter(Files::exists)
                    .toList()) {
                logs.append(Files.readString(log, StandardCharsets.ISO_8859_1));
            }
        }
        return line.matcher(logs)
                .results()
                .mapToLong(found -> Long.parseLong(found.group(1)))
                .max()
                .orElseThrow(() -> new IOException("no worker has logged QEMU's " + event + " event for VM " + vm));
    }
}
