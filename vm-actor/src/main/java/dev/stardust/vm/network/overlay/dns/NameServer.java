package dev.stardust.vm.network.overlay.dns;

import dev.stardust.cluster.background.Background;
import dev.stardust.vm.network.NetworkNamespace;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.state.NetworkMember;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Message;
import org.xbill.DNS.Rcode;

/**
 * The name server process of a router. It listens inside the router, and reaches the host's resolver from the host's own
 * namespace. The router's firewall guarantees that a query's source address is its VM's.
 */
public final class NameServer {
    /** On this port it also answers the probes of other hosts, with their first four bytes. */
    public static final int ECHO_PORT = 7;

    /** The address of Docker's resolver, at which this server answers too. Guests route it to their gateway. */
    public static final String DOCKER_ADDRESS = "127.0.0.11";

    private static final int DNS_PORT = 53;
    private static final int MAX_QUERY_BYTES = 1_500;
    private static final int IDLE_TIMEOUT_MS = 10_000;
    private static final long ROUTER_CHECK_MS = 2_000;
    private static final long SAVE_DELAY_MS = 200;

    /** The limits on forwarded queries and TCP connections, each of which has a thread. */
    private static final int TASKS_PER_VM = 32;

    private static final int TASKS = 512;

    private final NameServerFiles files;
    private final Responder responder;
    private final Semaphore tasks = new Semaphore(TASKS);
    private final Map<String, Semaphore> tasksByVm = new ConcurrentHashMap<>();
    private final Map<String, Long> refused;
    private final AtomicBoolean saving = new AtomicBoolean();
    private List<Object> zoneVersion;
    private ClusterNames names;

    private interface Task {
        void run() throws IOException;
    }

    private NameServer(NameServerFiles files, NetworkNamespace router, Path resolvConf) {
        this.files = files;
        refused = new ConcurrentHashMap<>(files.readRefused());
        responder = new Responder(
                new HostResolver(resolvConf), script -> router.run(List.of("nft", "-f", "-"), script), client -> {
                    refused.merge(client.addressText(), 1L, Long::sum);
                    saveRefused();
                });
    }

    /** The arguments are the router's directory, its namespace, the address to listen on, and the host's resolv.conf. */
    public static void main(String[] args) throws IOException {
        NetworkNamespace router = new NetworkNamespace(args[1]);
        NameServer server = new NameServer(new NameServerFiles(Path.of(args[0])), router, Path.of(args[3]));
        DatagramSocket udp = server.listen(router, args[2]);
        DatagramSocket docker = server.listen(router, args[4]);
        Background.shared().run("dns-udp", () -> repeat(() -> server.receive(docker)));
        DatagramSocket echo = router.open(() -> new DatagramSocket(ECHO_PORT));

        Background.shared().run("echo", () -> repeat(() -> echo(echo)));
        Background.shared().lane("router-check").every(ROUTER_CHECK_MS, "checking the router", () -> {
            if (!router.exists()) {
                System.exit(0);
            }
        });
        server.names();
        server.files.replace(
                server.files.pid(), Long.toString(ProcessHandle.current().pid()));
        repeat(() -> server.receive(udp));
    }

    /** Serves TCP at an address, and returns its socket for UDP. */
    private DatagramSocket listen(NetworkNamespace router, String host) throws IOException {
        InetSocketAddress address = new InetSocketAddress(host, DNS_PORT);
        ServerSocket tcp = router.open(() -> new ServerSocket(DNS_PORT, TASKS, address.getAddress()));
        Background.shared().run("dns-tcp", () -> repeat(() -> accept(tcp)));
        return router.open(() -> new DatagramSocket(address));
    }

    private static void repeat(Task task) {
        while (true) {
            attempt(task);
        }
    }

    /** A guest's malformed query or broken connection is not logged, because the guest could fill the log. */
    @SuppressWarnings("EmptyCatch")
    private static void attempt(Task task) {
        try {
            task.run();
        } catch (IOException | RuntimeException e) {
            // The guest's resolver times out or retries.
        }
    }

    private static void echo(DatagramSocket socket) throws IOException {
        DatagramPacket probe = new DatagramPacket(new byte[Integer.BYTES], Integer.BYTES);
        socket.receive(probe);
        socket.send(probe);
    }

    /** Returns the current zone. Checking the file for each query costs less than the query's system calls. */
    private synchronized ClusterNames names() throws IOException {
        BasicFileAttributes file = Files.readAttributes(files.zone(), BasicFileAttributes.class);
        List<Object> version = List.of(file.fileKey(), file.lastModifiedTime());
        if (!version.equals(zoneVersion)) {
            names = new ClusterNames(files.readZone());
            zoneVersion = version;
            tasksByVm.keySet().retainAll(names.clients().keySet());
            if (refused.keySet().retainAll(names.clients().keySet())) {
                saveRefused();
            }
        }
        return names;
    }

    private void saveRefused() {
        if (!saving.getAndSet(true)) {
            Background.shared().after("dns-counts", SAVE_DELAY_MS, () -> {
                saving.set(false);
                attempt(() -> files.writeRefused(Map.copyOf(refused)));
            });
        }
    }

    private NetworkMember client(InetAddress address) throws IOException {
        NetworkMember client = names().clients().get(address.getHostAddress());
        if (client == null) {
            throw new IOException("no VM on this host has the address " + address);
        }
        return client;
    }

    private static Message parse(byte[] bytes) throws IOException {
        Message query = new Message(bytes);
        if (query.getHeader().getFlag(Flags.QR)) {
            throw new IOException("expected a query");
        }
        return query;
    }

    private void receive(DatagramSocket socket) throws IOException {
        DatagramPacket packet = new DatagramPacket(new byte[MAX_QUERY_BYTES], MAX_QUERY_BYTES);
        socket.receive(packet);
        NetworkMember client = client(packet.getAddress());
        Message query = parse(Arrays.copyOf(packet.getData(), packet.getLength()));
        SocketAddress sender = packet.getSocketAddress();
        Optional<Message> known = responder.answer(names(), client, query);
        if (known.isPresent()) {
            send(socket, sender, query, known.get());
        } else if (!start(client, () -> send(socket, sender, query, forward(client, query)))) {
            send(socket, sender, query, Responder.response(query, Rcode.SERVFAIL));
        }
    }

    private static void send(DatagramSocket socket, SocketAddress to, Message query, Message response)
            throws IOException {
        byte[] bytes = response.toWire(Responder.datagramLimit(query));
        socket.send(new DatagramPacket(bytes, bytes.length, to));
    }

    private Message forward(NetworkMember client, Message query) {
        try {
            return responder.forward(client, query);
        } catch (IOException | NetworkException e) {
            return Responder.response(query, Rcode.SERVFAIL);
        }
    }

    private void accept(ServerSocket server) throws IOException {
        Socket connection = server.accept();
        boolean started = false;
        try {
            started = start(client(connection.getInetAddress()), () -> serve(connection));
        } finally {
            if (!started) {
                connection.close();
            }
        }
    }

    private void serve(Socket connection) throws IOException {
        try (connection) {
            connection.setSoTimeout(IDLE_TIMEOUT_MS);
            DataInputStream in = new DataInputStream(connection.getInputStream());
            for (int length; (length = in.readUnsignedShort()) <= MAX_QUERY_BYTES; ) {
                Message query = parse(in.readNBytes(length));
                NetworkMember client = client(connection.getInetAddress());
                byte[] response = responder
                        .answer(names(), client, query)
                        .orElseGet(() -> forward(client, query))
                        .toWire(Message.MAXLENGTH);
                connection
                        .getOutputStream()
                        .write(ByteBuffer.allocate(Short.BYTES + response.length)
                                .putShort((short) response.length)
                                .put(response)
                                .array());
            }
        }
    }

    /** Runs a task that blocks. Returns false if the VM or the server has too many. */
    private boolean start(NetworkMember client, Task task) {
        Semaphore own = tasksByVm.computeIfAbsent(client.addressText(), address -> new Semaphore(TASKS_PER_VM));
        if (!own.tryAcquire()) {
            return false;
        }
        if (!tasks.tryAcquire()) {
            own.release();
            return false;
        }
        Background.shared().run("dns", () -> {
            attempt(task);
            tasks.release();
            own.release();
        });
        return true;
    }
}
