/**
 * The services for existing VMs: life cycle, migration, live changes, persistent memory and Secure Boot.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.workload.vm;
