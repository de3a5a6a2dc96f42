/**
 * The driver profile of Stardust's own VMM.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.kvm;
