package dev.stardust.vm.network;

import dev.stardust.vm.spec.network.PortForward;
import java.io.Closeable;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.function.Supplier;

/** A user-space proxy from a port of the host to a guest. */
interface Relay extends Closeable {
    /** Starts a relay, which is listening when this returns. Traffic waits at the gate, and then asks for the target. */
    static Relay open(PortForward port, InetSocketAddress at, Supplier<InetSocketAddress> target, PortGate gate)
            throws IOException {
        return port.isUdp() ? new UdpRelay(at, target, gate) : new TcpRelay(at, target, gate);
    }

    int localPort();

    /** Frees the port, but keeps the connections. */
    void stopListening() throws IOException;
}
