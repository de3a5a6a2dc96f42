/**
 * Block device backends for VM disks inside a worker, and the names of the worker operations on those disks.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.disk;
