/**
 * The {@code stardust} command line: its picocli commands, their help, and the HTTP client through which they call a
 * node.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli;
