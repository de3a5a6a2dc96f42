/**
 * The client for container image registries (OCI distribution-spec 1.1): image references, pulls and pushes.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.registry;
