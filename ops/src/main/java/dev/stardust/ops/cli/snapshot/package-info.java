/**
 * The commands for snapshots, bases, clones and resets.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.snapshot;
