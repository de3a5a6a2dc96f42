/** Observes running guests through {@code /proc} and their serial logs, to detect a VM that runs twice or loses data. */
package dev.stardust.chaos.check;
