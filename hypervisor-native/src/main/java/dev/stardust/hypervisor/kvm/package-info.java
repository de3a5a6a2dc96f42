/**
 * Java bindings for Linux KVM: ioctls, structure layouts, handles for VMs and vCPUs, and CPU models.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.kvm;
