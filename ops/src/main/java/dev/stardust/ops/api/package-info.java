/** The HTTP server of a node: authentication, request parsing, routing, long-running jobs and the OpenAPI document. */
package dev.stardust.ops.api;
