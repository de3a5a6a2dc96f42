/**
 * The {@code run} command and its options.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.run;
