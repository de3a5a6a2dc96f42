/**
 * Gives a host access to its running guests: guest agent connections and health checks, exec sessions, file copies and
 * consoles.
 */
package dev.stardust.vm.guest;
