/**
 * The state that the parts of the Docker gateway share: its stored records, its names in the cluster and its events.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.docker.state;
