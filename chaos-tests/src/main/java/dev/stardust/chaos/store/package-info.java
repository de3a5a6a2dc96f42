/**
 * Tests that the chunk store keeps acknowledged data through process kills and power cuts, and that it detects flipped
 * bits.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.store;
