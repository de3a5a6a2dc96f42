/**
 * The images of the Docker gateway: Docker's names for the cluster's images, and the endpoints that manage them.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.docker.image;
