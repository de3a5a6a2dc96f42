/**
 * Evaluates the host's iptables and nftables rules to detect whether they block guest traffic.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.network.firewall;
