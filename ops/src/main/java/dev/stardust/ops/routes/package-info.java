/**
 * The handlers of the HTTP API, one class per resource, and the services that they share, such as restore and clone.
 */
package dev.stardust.ops.routes;
