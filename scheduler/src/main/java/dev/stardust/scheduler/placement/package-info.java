/** The algorithms that choose a host for each VM in a deploy, drain, failover or rebalance. They do no I/O. */
package dev.stardust.scheduler.placement;
