package dev.stardust.ops.client;

/**
 * A host port that leads to a port of a guest. {@link StardustClient#address} returns where to connect.
 *
 * @param address the host's address on which it listens, or 0.0.0.0 for all; null for the default of a VM that is not running
 * @param protocol "tcp" or "udp"
 * @param mode "cluster" if it answers on every host, or "host" if only on the VM's host
 */
public record PublishedPort(String address, int hostPort, int guestPort, String protocol, String mode) {
    public PublishedPort {
        mode = mode == null ? "host" : mode;
    }
}
