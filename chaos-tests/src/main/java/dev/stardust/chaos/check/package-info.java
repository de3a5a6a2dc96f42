/**
 * Observes running guests through {@code /proc} and their serial logs, to detect a VM that runs twice or loses data.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.check;
