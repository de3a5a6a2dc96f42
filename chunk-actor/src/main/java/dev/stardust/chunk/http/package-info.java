/** Outgoing HTTP: proxies from the environment, and private certificate authorities. Internal: not part of the supported API. */
package dev.stardust.chunk.http;
