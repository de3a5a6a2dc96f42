/**
 * The definition of the HTTP API: its operations and their request and response records. Server and client share it.
 */
package dev.stardust.ops.resource;
