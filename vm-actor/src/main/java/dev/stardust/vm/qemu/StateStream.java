package dev.stardust.vm.qemu;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.hypervisor.machine.MachineException;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;

/** Takes a machine's state from QEMU's migration stream, and puts one in, over sockets in the machine's folder. */
final class StateStream implements AutoCloseable {
    private static final long TIMEOUT_MS = 30_000;
    private static final String COMPLETED = "completed";
    private static final Set<String> ENDS = Set.of(COMPLETED, "failed", "cancelled");

    /** Fits a frame of the worker's protocol. */
    private static final int MAX_BYTES = 15 << 20;

    /** A socket in memory is as fast as the host; QEMU's own limit is made for networks. */
    private static final long BYTES_PER_S = 1L << 40;

    private final Monitor monitor;
    private final Path folder;

    /** How the migration under way has ended, in QEMU's word. */
    private volatile CompletableFuture<String> end = new CompletableFuture<>();

    private SocketChannel incoming;

    /** Of a machine with that folder. */
    StateStream(Monitor monitor, Path folder) {
        this.monitor = monitor;
        this.folder = folder;
    }

    /** @param shared whether RAM is in a shared file, and so left out by both ends */
    void prepare(boolean shared) {
        ObjectNode arguments = JsonNodeFactory.instance.objectNode();
        ArrayNode capabilities = arguments.putArray("capabilities");
        for (String capability : shared ? List.of("x-ignore-shared", "events") : List.of("events")) {
            capabilities.addObject().put("capability", capability).put("state", true);
        }
        monitor.execute("migrate-set-capabilities", arguments, TIMEOUT_MS);
        ObjectNode limits = JsonNodeFactory.instance.objectNode().put("max-bandwidth", BYTES_PER_S);
        monitor.execute("migrate-set-parameters", limits, TIMEOUT_MS);
    }

    /** QEMU has told the status of its migration. */
    void heard(String status) {
        if (ENDS.contains(status)) {
            end.complete(status);
        }
    }

    /** The state of a machine that stands still. */
    byte[] save() throws IOException {
        try (SocketChannel channel = beginSave()) {
            return readAll(channel);
        }
    }

    /**
     * The state of a machine that runs, which QEMU stops once it has told what does not change.
     *
     * @param meanwhile is given what completes when the state is there, or will not come
     */
    byte[] save(Consumer<CompletableFuture<?>> meanwhile) throws IOException {
        try (SocketChannel channel = beginSave()) {
            CompletableFuture<byte[]> state = CompletableFuture.supplyAsync(
                    () -> {
                        try {
                            return readAll(channel);
                        } catch (IOException e) {
                            throw new MachineException(e.getMessage(), e);
                        }
                    },
                    work -> new Thread(work, "state").start());
            try {
                meanwhile.accept(state);
            } finally {
                state.exceptionally(told -> null).join();
            }
            return state.join();
        } catch (CompletionException e) {
            throw new MachineException(e.getCause().getMessage(), e.getCause());
        }
    }

    private SocketChannel beginSave() throws IOException {
        end = new CompletableFuture<>();
        try (Listener listener = new Listener(folder.resolve(QemuCommand.SAVED_SOCKET))) {
            monitor.execute("migrate", uri(QemuCommand.SAVED_SOCKET), TIMEOUT_MS);
            return listener.accept(TIMEOUT_MS);
        }
    }

    /** Has a machine that waits for a state begin to read one. */
    void expect() throws IOException {
        if (incoming != null) {
            return;
        }
        Path socket = folder.resolve(QemuCommand.STATE_SOCKET);
        Files.deleteIfExists(socket);
        monitor.execute("migrate-incoming", uri(QemuCommand.STATE_SOCKET), TIMEOUT_MS);
        try {
            incoming = SocketChannel.open(UnixDomainSocketAddress.of(socket));
        } finally {
            Files.deleteIfExists(socket);
        }
    }

    /** Puts a state into a machine that waits for one. */
    void restore(byte[] state) throws IOException {
        expect();
        try (SocketChannel channel = incoming) {
            ByteBuffer bytes = ByteBuffer.wrap(state);
            while (bytes.hasRemaining()) {
                channel.write(bytes);
            }
        }
        awaitEnd();
    }

    private static ObjectNode uri(String socket) {
        return JsonNodeFactory.instance.objectNode().put("uri", "unix:" + socket);
    }

    private byte[] readAll(SocketChannel channel) throws IOException {
        KeptBytes state = new KeptBytes(MAX_BYTES);
        state.addAll(Channels.newInputStream(channel));
        awaitEnd();
        return state.toArray();
    }

    private void awaitEnd() {
        String status = monitor.awaitEvent("the end of its migration", end, TIMEOUT_MS);
        if (!status.equals(COMPLETED)) {
            var said = monitor.execute("query-migrate", JsonNodeFactory.instance.objectNode(), TIMEOUT_MS);
            throw new MachineException(
                    "QEMU's state is " + status + ": " + said.path("error-desc").asText("no reason given"));
        }
    }

    @Override
    public void close() throws IOException {
        if (incoming != null) {
            incoming.close();
        }
    }
}
