/**
 * The HTTP server of a node: authentication, request parsing, routing, long-running jobs and the OpenAPI document.
 *
 * <p>Internal: not part of the supported API, except for the types that docs/reference/java-api.md lists.
 */
package dev.stardust.ops.api;
