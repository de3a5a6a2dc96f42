/**
 * The services for named volumes: creation, snapshots, clones, imports and resets.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.workload.volume;
