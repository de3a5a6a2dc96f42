/** Evaluates the host's iptables and nftables rules to detect whether they block guest traffic. */
package dev.stardust.vm.network.firewall;
