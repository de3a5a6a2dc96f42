/**
 * Named tokens, the rights that they give, and the audit log.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.api.access;
