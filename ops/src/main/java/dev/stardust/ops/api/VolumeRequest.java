package dev.stardust.ops.api;

/**
 * A volume to create.
 *
 * @param size for example 2GiB; null for the default
 * @param host name or id of its host; null for the node that receives the request
 * @deprecated Belongs to {@link NodeOperations}. Use {@code Volumes.Create}.
 */
@Deprecated
public record VolumeRequest(String name, String size, String host) {}
