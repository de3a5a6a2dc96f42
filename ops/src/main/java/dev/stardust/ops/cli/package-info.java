/**
 * The entry point of the {@code stardust} command line, and the context of a running command.
 * The commands are in the subpackages, which depend on this package.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli;
