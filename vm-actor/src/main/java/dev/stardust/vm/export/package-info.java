/** The worker's side of snapshots and bases: it copies guest RAM to a file and freezes disk layers. */
package dev.stardust.vm.export;
