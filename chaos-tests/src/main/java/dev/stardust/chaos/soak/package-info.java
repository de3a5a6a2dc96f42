/**
 * Implements the long-running stress and upgrade tests of {@code stardust soak}.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.soak;
