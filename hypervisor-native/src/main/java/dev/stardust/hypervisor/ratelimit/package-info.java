/** Token bucket rate limits for the I/O of virtual devices. */
package dev.stardust.hypervisor.ratelimit;
