/**
 * Runs the same everyday commands with Stardust and with podman, and compares the results with the expected ones.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.everyday;
