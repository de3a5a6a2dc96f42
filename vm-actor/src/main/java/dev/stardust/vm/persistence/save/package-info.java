/**
 * The encrypted save files of persistent memory, and the region table that they contain.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.persistence.save;
