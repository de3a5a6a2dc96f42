/**
 * Decides which chunks of a host move between its directories and its remote tier.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.tier;
