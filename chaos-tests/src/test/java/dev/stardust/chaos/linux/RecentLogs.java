package dev.stardust.chaos.linux;

import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** Collects the last lines of each node's log and each guest's console, for the report of a failed test. */
final class RecentLogs {
    private static final int LINES = 40;

    private RecentLogs() {}

    static String of(LocalCluster nodes) {
        StringBuilder text = new StringBuilder("recent logs");
        for (Member node : nodes.members()) {
            text.append(tail(node.data().resolve("node.log")));
            try (Stream<Path> vms = Files.list(DataLayout.vms(node.data()))) {
                vms.forEach(
                        vm -> text.append(tail(node.serialLog(vm.getFileName().toString()))));
            } catch (IOException e) {
                text.append("\n--- ").append(e);
            }
        }
        return text.toString();
    }

    private static String tail(Path log) {
        try {
            List<String> lines = Files.readAllLines(log, StandardCharsets.ISO_8859_1);
            return "\n--- " + log + "\n"
                    + String.join("\n", lines.subList(Math.max(0, lines.size() - LINES), lines.size()));
        } catch (IOException e) {
            return "\n--- " + e;
        }
    }
}
