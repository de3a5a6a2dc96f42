/**
 * The migration benchmark: a Debian guest with two databases on shaped links, compared with QEMU.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.bench.migrate;
