/**
 * What a node finds and sets up on its host: hypervisors, guest networks and shared memory.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.setup.host;
