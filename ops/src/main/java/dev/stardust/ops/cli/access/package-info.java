/**
 * The commands for tokens, logins, contexts and the audit log.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.access;
