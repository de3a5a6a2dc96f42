/**
 * Each host's part in failover: self-fencing, recording which VMs may fail over, and starting or removing the VMs that
 * the leader reassigned.
 */
package dev.stardust.scheduler.host;
