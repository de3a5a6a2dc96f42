/**
 * The commands that start, stop, configure and check nodes: {@code up}, {@code down}, {@code node} and {@code doctor}.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.node;
