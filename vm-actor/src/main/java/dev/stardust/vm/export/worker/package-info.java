/**
 * The worker's side of snapshots, sleep and moves between workers: copies guest RAM and freezes disk layers.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.export.worker;

import static dev.stardust.vm.process.ProcessKind.WORKER;

import dev.stardust.vm.process.RunsIn;
