/** Sets up the host side of guest networks with standard Linux tools: bridges, taps, NAT, DHCP and published ports. */
package dev.stardust.vm.network;
