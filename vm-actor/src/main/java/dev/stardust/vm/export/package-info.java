/**
 * The worker's side of snapshots and bases: it copies guest RAM to a file and freezes disk layers.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.export;
