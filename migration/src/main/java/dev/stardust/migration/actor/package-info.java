/**
 * The actor and drivers that connect the live migration state machines to a host's workers, files and peers.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.migration.actor;
