/**
 * Takes snapshots of running and stopped VMs: pauses the guest, freezes its disks, and stores memory, device state and
 * disks as chunks.
 */
package dev.stardust.vm.snapshot;
