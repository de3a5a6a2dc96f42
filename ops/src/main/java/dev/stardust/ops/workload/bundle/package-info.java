/**
 * The services that pack, check, run and import bundles.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.workload.bundle;
