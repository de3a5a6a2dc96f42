/**
 * The supported Java API: a client of a cluster's HTTP API. Start with {@link dev.stardust.ops.client.StardustClient}.
 *
 * <p>This package is also built as {@code stardust-client.jar}, and depends only on the JDK and Jackson.
 */
package dev.stardust.ops.client;
