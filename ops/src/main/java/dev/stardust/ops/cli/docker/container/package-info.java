/**
 * The containers of the Docker gateway, with their networks and volumes. Each container runs as one VM of the cluster, on
 * either runtime. {@code ContainerApi} wires the parts.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.docker.container;
