/**
 * The retry policy that all modules use to repeat failed work and to poll until a deadline.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.retry;
