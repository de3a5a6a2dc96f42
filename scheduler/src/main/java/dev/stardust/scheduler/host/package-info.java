/**
 * Each host's part in failover: self-fencing, recording which VMs may fail over, and starting or removing the VMs that
 * the leader reassigned. Also the classes with which the leader notices that a host has changed state.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.host;
