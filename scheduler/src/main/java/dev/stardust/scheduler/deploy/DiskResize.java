package dev.stardust.scheduler.deploy;

/**
 * A disk whose size differs from the size in the deployment file. The node that receives the deploy request computes
 * these, because the planner cannot read disk manifests.
 *
 * @param from the manifest that an existing disk starts from
 * @param fromMib the size of that disk
 * @param wanted the manifest that the file's disk resolves to
 * @param wantedMib the size in the file
 * @param to the manifest {@code from} with the wanted size; null if the disk would shrink
 */
public record DiskResize(String from, long fromMib, String wanted, long wantedMib, String to) {}
