/**
 * The SSH server and the port forwarder that run in the CLI. Each channel or connection is an exec session of the guest
 * agent's binary, so it has the rights, the audit record and the migration support of {@code stardust exec}.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.tools.ssh;
