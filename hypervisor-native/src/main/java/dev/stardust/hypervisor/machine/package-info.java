/**
 * The virtual machine of Stardust's own KVM hypervisor. This package assembles memory, vCPUs and devices, controls
 * their lifecycle, and saves and restores their state.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.machine;
