/**
 * Connects the user's terminal, standard streams and signals to a console or a command in a guest.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.terminal;
