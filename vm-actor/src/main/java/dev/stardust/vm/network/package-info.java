/**
 * Sets up the host side of guest networks with standard Linux tools: bridges, taps, NAT, DHCP and published ports.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.network;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
