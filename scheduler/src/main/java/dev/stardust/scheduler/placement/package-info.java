/**
 * The algorithms that choose a host for each VM in a deploy, drain, failover or rebalance. They do no I/O.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.placement;
