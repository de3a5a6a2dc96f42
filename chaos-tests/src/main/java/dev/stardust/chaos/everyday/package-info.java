/** Runs the same everyday commands with Stardust and with podman, and compares the results with the expected ones. */
package dev.stardust.chaos.everyday;
