/**
 * Starts VMs on a host: prepares boot files, disks, networks and saved memory, and then boots or restores a machine in
 * a worker process. It includes the optimizations for fast starts: cached boots, lazy loading and spare guests.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.start;
