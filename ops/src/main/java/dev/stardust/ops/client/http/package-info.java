/**
 * The HTTP transport of the Java client, the CLI and the nodes. It is in {@code stardust-client.jar}, so it uses only
 * the JDK.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.client.http;
