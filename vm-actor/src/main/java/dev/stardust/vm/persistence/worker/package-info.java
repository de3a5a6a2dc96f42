/**
 * The worker's side of persistent memory: restores and saves it, and answers the guest's requests.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.persistence.worker;
