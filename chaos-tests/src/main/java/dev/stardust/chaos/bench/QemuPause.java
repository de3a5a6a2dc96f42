package dev.stardust.chaos.bench;

import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Reads the pause of a migrated guest from QEMU's own timestamps, which the workers log. */
public final class QemuPause {
    private QemuPause() {}

    /** Returns the pause of the VM's latest migration between these nodes, in microseconds. */
    public static long us(String vm, Member source, Member target) throws IOException {
        return us(vm, workerLogs(source), target);
    }

    /** Like {@link #us(String, Member, Member)}, for the logs of source workers that may have exited since. */
    public static long us(String vm, List<Path> sourceLogs, Member target) throws IOException {
        return resumedUs(vm, target) - latestUs(vm, "STOP", sourceLogs);
    }

    /** Lists the logs of a node's workers. A worker's log is deleted when the worker exits. */
    public static List<Path> workerLogs(Member node) throws IOException {
        try (Stream<Path> workers = Files.list(DataLayout.workers(node.data()))) {
            return workers.map(worker -> worker.resolve("log"))
                    .filter(Files::exists)
                    .toList();
        }
    }

    /** Returns when the VM last resumed on this node after a migration, in microseconds since 1970. */
    public static long resumedUs(String vm, Member target) throws IOException {
        return latestUs(vm, "RESUME", workerLogs(target));
    }

    private static long latestUs(String vm, String event, List<Path> files) throws IOException {
        Pattern line = Pattern.compile("migration of " + vm + ": " + event + " at (\\d+) us");
        StringBuilder logs = new StringBuilder();
        for (Path file : files) {
            logs.append(Files.readString(file, StandardCharsets.ISO_8859_1));
        }
        return line.matcher(logs)
                .results()
                .mapToLong(found -> Long.parseLong(found.group(1)))
                .max()
                .orElseThrow(() -> new IOException("no worker has logged QEMU's " + event + " event for VM " + vm));
    }
}
