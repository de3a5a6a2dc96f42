/**
 * The services that access a guest through its host: logs, console, commands and file copies.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.workload.guest;
