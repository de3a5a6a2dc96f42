/** Java bindings for Linux KVM: ioctls, structure layouts, handles for VMs and vCPUs, and CPU models. */
package dev.stardust.hypervisor.kvm;
