/**
 * Each host's event log, and the actor that serves it to other hosts.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.event;
