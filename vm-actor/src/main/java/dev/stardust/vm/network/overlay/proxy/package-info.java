/**
 * The ingress's proxy: an HAProxy in the host's router, which outlives the node. It terminates TLS and looks up a
 * request's route. The router's rules then choose the replica. {@link dev.stardust.vm.network.overlay.proxy.ProxyPlan}
 * derives its maps and certificates from the cluster state, and the other classes apply them without a reload.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.network.overlay.proxy;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
