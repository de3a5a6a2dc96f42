/**
 * Gives a host access to its running guests: guest agent connections and health checks, exec sessions, file copies and
 * consoles.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.guest;
