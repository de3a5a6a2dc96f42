/**
 * The ingress's settings, certificates and status. The proxies themselves are part of the hosts' routers.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cluster.ingress;
