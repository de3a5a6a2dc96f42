/**
 * The node's side of the driver of Stardust's own VMM.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.kvm.host;
