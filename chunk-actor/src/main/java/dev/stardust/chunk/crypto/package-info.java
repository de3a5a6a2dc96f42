/**
 * The keys and ciphers of encryption at rest.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.crypto;
