/**
 * The Docker gateway: a process on the user's machine that serves Docker's API on a Unix socket, and translates it to requests
 * of an ordinary client. This package has its commands and its wiring, {@code Gateway}.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.docker;
