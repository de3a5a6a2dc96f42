/**
 * Each host's part in failover: self-fencing, recording which VMs may fail over, and starting or removing the VMs that
 * the leader reassigned.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.host;
