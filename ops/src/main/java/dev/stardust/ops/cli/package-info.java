/**
 * The entry point of the {@code stardust} command line, the context of a running command, and the HTTP client through
 * which commands call a node. The commands are in the subpackages, which depend on this package.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli;
