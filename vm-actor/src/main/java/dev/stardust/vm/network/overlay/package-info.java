/**
 * A host's part of the cluster network. Each node has a router: a network namespace that connects its VMs, the tunnel
 * to other hosts, and an uplink to the host itself. The router outlives the node. {@link
 * dev.stardust.vm.network.overlay.RouterPlan} turns the cluster state into routes and rules, and the other classes apply them.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
