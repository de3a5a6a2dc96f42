/**
 * The services that deploy files and start single VMs through the scheduler.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.workload.deployment;
