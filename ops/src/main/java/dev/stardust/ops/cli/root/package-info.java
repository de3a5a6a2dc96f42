/**
 * The top-level {@code stardust} command: the table of all commands, their help pages, man pages and completion.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.root;
