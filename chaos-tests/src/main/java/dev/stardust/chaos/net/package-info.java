/**
 * Creates network namespaces on a bridge, so that one machine can stand in for several hosts.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.net;
