/**
 * The commands that reach into a running guest: exec, attach, console, file copies, SSH and port forwarding.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.guest;
