/**
 * Outgoing HTTP: proxies from the environment, private certificate authorities, redirects and range requests.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.http;
