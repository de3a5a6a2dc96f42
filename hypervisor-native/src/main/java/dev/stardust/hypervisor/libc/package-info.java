/** Bindings for the C library and Linux system calls, with portable fallbacks for other operating systems. */
package dev.stardust.hypervisor.libc;
