/** Block device backends for VM disks inside a worker, and the names of the worker operations on those disks. */
package dev.stardust.vm.disk;
