/**
 * The commands that list, inspect, stop, start and change existing VMs, and print their logs.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.vm;
