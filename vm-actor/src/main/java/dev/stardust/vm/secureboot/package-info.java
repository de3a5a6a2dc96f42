/**
 * Secure Boot: decides whether a boot may receive a VM's persistent memory.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.secureboot;
