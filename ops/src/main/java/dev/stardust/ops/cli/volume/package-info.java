/**
 * The commands for volumes, in a cluster or in a local chunk store, and for the files of a local store.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.volume;
