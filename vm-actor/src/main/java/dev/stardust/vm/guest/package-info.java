/**
 * Gives a host access to its running guests: guest agent connections and health checks, exec sessions, file copies and
 * consoles.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.guest;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
