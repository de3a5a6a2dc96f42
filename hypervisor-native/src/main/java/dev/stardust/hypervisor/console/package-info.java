/**
 * Unix socket servers that let clients attach to a guest's console.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.console;
