/**
 * The serialization and versioning of messages between nodes, and the error types that users see.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.protocol;
