/**
 * The HTTP side of the Docker gateway: the server on a Unix socket, and the conventions of Docker's API.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.docker.http;
