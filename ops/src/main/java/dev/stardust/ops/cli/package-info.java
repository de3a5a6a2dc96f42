/**
 * The entry points of the {@code stardust} command line: a plain JVM, the resident JVM, and the rehearsal for the class
 * archives. The commands are in the subpackages.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli;
