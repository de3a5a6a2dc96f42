/**
 * Plans and executes deploys, resizes and removals of VMs.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.rollout;
