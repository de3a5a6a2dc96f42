/**
 * The sandbox that a process enters before it runs a guest. It restricts file access ({@link
 * dev.stardust.hypervisor.sandbox.Landlock}), capabilities and system calls ({@link
 * dev.stardust.hypervisor.sandbox.Seccomp}). {@code docs/internals/security.md} describes its guarantees and limits.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.sandbox;
