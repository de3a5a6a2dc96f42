/**
 * The handlers of the HTTP API. Each validates a request, calls one service and maps its result.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.node.routes;
