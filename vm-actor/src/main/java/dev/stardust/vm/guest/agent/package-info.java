/**
 * The host's client for the guest agent ({@code vm-actor/src/agent}): running commands, copying files and reading guest
 * metrics.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.guest.agent;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
