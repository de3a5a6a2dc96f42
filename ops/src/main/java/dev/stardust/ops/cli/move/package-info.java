/**
 * The commands that move VMs and volumes between hosts, and their progress output.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.move;
