/** The client for container image registries (OCI distribution-spec 1.1): image references, pulls and pushes. */
package dev.stardust.chunk.oci;
