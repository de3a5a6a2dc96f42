/**
 * Starts, stops and checks the node of this machine, for {@code stardust up}, {@code down} and {@code doctor}.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.setup;
