/**
 * The node's side of hotplug: the headroom of a VM, and the steps that change it while it runs.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.hotplug;
