/** Implements the long-running stress and upgrade tests of {@code stardust soak}. */
package dev.stardust.chaos.soak;
