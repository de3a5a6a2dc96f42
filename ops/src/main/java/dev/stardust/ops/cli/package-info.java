/**
 * The {@code stardust} command line: its picocli commands, their help, and the HTTP client through which they call a
 * node.
 */
package dev.stardust.ops.cli;
