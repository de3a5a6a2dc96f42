package dev.stardust.ops.cli.demo;

import dev.stardust.cluster.json.JsonMappers;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * The expected state at the end of the demo. It is saved as {@code expect.json}, so that {@link Checker} can run again
 * on a kept cluster.
 *
 * @param image the path of the raw disk image of every guest
 * @param nodes the data directory of each host
 * @param segmentBytesAtImport the bytes in each host's chunk store after the import, before any VM started
 * @param running the host of each VM that must be running
 * @param lost the former host of each VM that was on the killed host and must not be running
 * @param dead the host that was killed
 * @param restarted the host whose node process was killed and restarted
 * @param migrated the VM that was migrated
 * @param migratedFrom the source host of the migration
 * @param heartbeatBeforeMigration that VM's last heartbeat before the migration
 * @param diskCheckedBeforeMigration the disk blocks that it had verified before the migration
 * @param heartbeatsBeforeNodeKill the last heartbeats of the restarted host's VMs when its node was killed
 * @param heartbeatsAtNodeReturn the last heartbeats of the same VMs just before the node was restarted
 */
public record Expectation(
        String image,
        Map<String, String> nodes,
        Map<String, Long> segmentBytesAtImport,
        Map<String, String> running,
        Map<String, String> lost,
        String dead,
        String restarted,
        String migrated,
        String migratedFrom,
        long heartbeatBeforeMigration,
        long diskCheckedBeforeMigration,
        Map<String, Long> heartbeatsBeforeNodeKill,
        Map<String, Long> heartbeatsAtNodeReturn) {

    void write(Path file) throws IOException {
        JsonMappers.STRICT.writerWithDefaultPrettyPrinter().writeValue(file.toFile(), this);
    }

    /** Reads what {@link #write} wrote. */
    public static Expectation read(Path file) throws IOException {
        return JsonMappers.STRICT.readValue(file.toFile(), Expectation.class);
    }

    List<String> allVms() {
        return java.util.stream.Stream.concat(running.keySet().stream(), lost.keySet().stream())
                .sorted()
                .toList();
    }
}
