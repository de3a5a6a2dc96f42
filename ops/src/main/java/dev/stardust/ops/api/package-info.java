/**
 * The HTTP server of a node: authentication, request parsing, routing, long-running jobs and the OpenAPI document.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.api;
