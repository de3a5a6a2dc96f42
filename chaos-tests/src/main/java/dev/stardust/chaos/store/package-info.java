/**
 * Tests that the chunk store keeps acknowledged data through process kills and power cuts, and that it detects flipped
 * bits.
 */
package dev.stardust.chaos.store;
