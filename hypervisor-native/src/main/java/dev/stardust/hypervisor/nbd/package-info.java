/**
 * A Network Block Device (NBD) server that exports disks to programs on this host over Unix sockets ({@link
 * dev.stardust.hypervisor.nbd.NbdServer}). It supports the fixed newstyle handshake, structured replies and {@code
 * base:allocation}, as specified in the NBD project's {@code doc/proto.md}. Clients are untrusted: a protocol violation
 * closes only that client's connection.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.nbd;
