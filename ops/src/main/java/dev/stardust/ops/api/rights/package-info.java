/**
 * Compares the settings of VMs with the rights of tokens.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.api.rights;
