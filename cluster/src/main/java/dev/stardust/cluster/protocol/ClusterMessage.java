package dev.stardust.cluster.protocol;

/**
 * Marks a message that may be sent between nodes. It must be a record that is registered in {@link WireTypes}. Messages
 * that stay on one node do not need this.
 */
public interface ClusterMessage {}
