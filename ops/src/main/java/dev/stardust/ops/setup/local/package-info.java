/**
 * Starts, finds and kills node processes on this machine, for {@code run --alone}, the demo and the tests.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.setup.local;
