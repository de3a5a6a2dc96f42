/**
 * The cluster's secrets: storing their values, and restarting the VMs that use them.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.workload.secret;
