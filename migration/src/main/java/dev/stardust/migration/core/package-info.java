/**
 * The live migration protocol, as source and target state machines that do no I/O.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.migration.core;
