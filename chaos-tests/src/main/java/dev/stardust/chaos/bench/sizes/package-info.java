/** Implements {@code stardust bench sizes}. Internal: not part of the supported API. */
package dev.stardust.chaos.bench.sizes;
