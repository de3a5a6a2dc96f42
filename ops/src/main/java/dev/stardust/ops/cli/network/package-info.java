/**
 * The commands for cluster networks and published ports, and the network options of other commands.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.network;
