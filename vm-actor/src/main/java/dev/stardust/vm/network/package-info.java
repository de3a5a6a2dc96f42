/**
 * Sets up the host side of guest networks with standard Linux tools: bridges, taps, NAT, DHCP and published ports.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.network;
