/**
 * The virtual machine of Stardust's own KVM hypervisor. This package assembles memory, vCPUs and devices, controls
 * their lifecycle, and saves and restores their state.
 */
package dev.stardust.hypervisor.machine;
