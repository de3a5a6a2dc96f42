/**
 * Token bucket rate limits for the I/O of virtual devices.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.ratelimit;
