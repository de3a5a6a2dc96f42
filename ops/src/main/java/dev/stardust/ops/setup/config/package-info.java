/**
 * A node's settings and identity, as its flags and its data directory define them.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.setup.config;
