package dev.stardust.vm.network;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.StandardProtocolFamily;
import java.nio.channels.DatagramChannel;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/** A user-space UDP proxy from a host port to a guest port, which returns replies to each sender. */
final class UdpRelay implements Relay {
    private static final int MAX_CALLERS = 256;
    private static final int MAX_BYTES = 65_507;
    private static final int SILENCE_MS = 60_000;

    private final DatagramSocket server;
    private final Supplier<InetSocketAddress> target;
    private final PortGate gate;

    /** One outgoing socket per sender, so that replies can be matched to it. */
    private final Map<SocketAddress, DatagramSocket> callers = new ConcurrentHashMap<>();

    /** Starts listening before it returns. */
    UdpRelay(InetSocketAddress at, Supplier<InetSocketAddress> target, PortGate gate) throws IOException {
        this.gate = gate;
        this.target = target;
        server = DatagramChannel.open(StandardProtocolFamily.INET).socket();
        try {
            server.bind(at);
        } catch (IOException e) {
            server.close();
            throw e;
        }
        HostPorts.thread(this::receive).start();
    }

    private void receive() {
        DatagramPacket packet = new DatagramPacket(new byte[MAX_BYTES], MAX_BYTES);
        while (!server.isClosed()) {
            try {
                packet.setLength(MAX_BYTES);
                server.receive(packet);
                if (gate.enter()) {
                    gate.leave();
                    caller(packet.getSocketAddress(), target.get())
                            .send(new DatagramPacket(packet.getData(), packet.getLength()));
                }
            } catch (IOException e) {
                // The relay is closed or the guest is not listening. Dropping datagrams is acceptable.
                HostPorts.backOff();
            }
        }
        callers.values().forEach(DatagramSocket::close);
    }

    private DatagramSocket caller(SocketAddress address, InetSocketAddress to) throws IOException {
        DatagramSocket known = callers.get(address);
        if (known != null && !known.isClosed() && to.equals(known.getRemoteSocketAddress())) {
            return known;
        }
        if (callers.size() >= MAX_CALLERS) {
            callers.values().stream()
                    .findFirst()
                    .ifPresent(DatagramSocket::close); // Its thread removes it from the map.
        }
        DatagramSocket made = new DatagramSocket();
        made.connect(to);
        made.setSoTimeout(SILENCE_MS);
        callers.put(address, made);
        HostPorts.thread(() -> answer(made, address)).start();
        return made;
    }

    private void answer(DatagramSocket caller, SocketAddress address) {
        DatagramPacket packet = new DatagramPacket(new byte[MAX_BYTES], MAX_BYTES);
        try (caller) {
            while (true) {
                packet.setLength(MAX_BYTES);
                caller.receive(packet);
                server.send(new DatagramPacket(packet.getData(), packet.getLength(), address));
            }
        } catch (IOException e) {
            // Idle timeout, no listener, or the relay closed. The sender's next datagram opens a new socket.
            callers.remove(address, caller);
        }
    }

    @Override
    public int localPort() {
        return server.getLocalPort();
    }

    @Override
    public void close() {
        server.close();
    }

    @Override
    public void stopListening() {
        close();
    }
}
