/**
 * Each host's response to memory pressure, and the report of its memory use for placement.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.pressure;
