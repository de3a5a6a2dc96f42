/** The serialization and versioning of messages between nodes, and the error types that users see. */
package dev.stardust.cluster.protocol;
