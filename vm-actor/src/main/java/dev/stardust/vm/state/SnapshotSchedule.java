package dev.stardust.vm.state;

/**
 * When a deployment is snapshotted, under the cluster state key {@code snapshot-schedules/NAME}.
 *
 * @param keep how many of the scheduled snapshots are kept
 */
public record SnapshotSchedule(int everyS, int keep, boolean memory) {}
