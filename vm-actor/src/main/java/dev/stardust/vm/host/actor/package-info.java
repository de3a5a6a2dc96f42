/**
 * The actor of a host. It routes requests to the actors of its VMs, answers requests for their guests, and tracks which
 * guests are ready, healthy or idle.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.host.actor;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
