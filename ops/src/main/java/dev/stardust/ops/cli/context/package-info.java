/**
 * The context of a running command: its directory, environment, streams and terminal, and the jobs that it follows.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.context;
