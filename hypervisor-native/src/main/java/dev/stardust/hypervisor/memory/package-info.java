/**
 * Guest RAM: its layout and mappings, bounds-checked access, and dirty page tracking.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.memory;
