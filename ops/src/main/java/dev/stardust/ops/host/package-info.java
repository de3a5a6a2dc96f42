/**
 * This host and its VMs: liveness, requests, worker events, the inventory, the VMM's self-test, and the shutdown.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.host;
