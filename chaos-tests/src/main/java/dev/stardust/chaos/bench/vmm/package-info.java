/**
 * Benchmarks Stardust's VMM against QEMU and a minimal VMM in C: start time, memory, boot time and I/O.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.bench.vmm;
