/** Guest RAM: its layout and mappings, bounds-checked access, and dirty page tracking. */
package dev.stardust.hypervisor.memory;
