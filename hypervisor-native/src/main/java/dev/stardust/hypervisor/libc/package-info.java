/**
 * Bindings for the C library and Linux system calls, with portable fallbacks for other operating systems.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.libc;
