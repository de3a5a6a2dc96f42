/**
 * The resident JVM, which runs commands for the native launcher without the cost of a JVM start.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.resident;
