/**
 * The commands that write and inspect bundles, and the code that hands a bundle to a node.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.bundle;
