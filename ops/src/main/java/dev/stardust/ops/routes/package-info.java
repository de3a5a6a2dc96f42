/**
 * The handlers of the HTTP API, one class per resource, and the services that they share, such as restore and clone.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.routes;
