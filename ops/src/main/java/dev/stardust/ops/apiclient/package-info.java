/**
 * The client through which the CLI and other nodes call a node's HTTP API.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.apiclient;
