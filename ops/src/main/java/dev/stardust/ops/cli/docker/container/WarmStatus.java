package dev.stardust.ops.cli.docker.container;

import java.util.List;

/**
 * The state of a gateway's warm starts.
 *
 * @param starts the latest first starts of containers, oldest first
 */
public record WarmStatus(List<Snapshot> snapshots, List<Start> starts) {
    /**
     * The snapshot of a service.
     *
     * @param state {@code preparing}, {@code ready} or {@code failed}
     * @param reason why it has failed, or null
     */
    public record Snapshot(String name, String image, String state, String reason) {}

    /**
     * The first start of a container.
     *
     * @param vm the name of its VM
     * @param kind {@code warm} or {@code cold}
     */
    public record Start(String container, String vm, String image, String kind, String reason) {}
}
