package dev.stardust.vm.worker.qemu;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.Background;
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

/**
 * Saves and loads a QEMU machine's state through QEMU's migration protocol, over sockets in the machine's directory.
 */
final class StateStream implements AutoCloseable {
    private static final long TIMEOUT_MS = 30_000;
    private static final String COMPLETED = "completed";
    private static final Set<String> ENDS = Set.of(COMPLETED, "failed", "cancelled");

    /** The state must fit in one frame of the worker protocol. */
    private static final int MAX_BYTES = 15 << 20;

    /** Effectively disables QEMU's bandwidth limit, which is meant for networks. */
    private static final long BYTES_PER_S = 1L << 40;

    private final Monitor monitor;
    private final Path directory;

    /** The final status of the current migration, as QEMU reports it. */
    private volatile CompletableFuture<String> end = new CompletableFuture<>();

    private SocketChannel incoming;

    StateStream(Monitor monitor, Path directory) {
        this.monitor = monitor;
        this.directory = directory;
    }

    /** @param shared whether RAM is in a shared file and is therefore left out of the stream */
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

    /** Handles a migration status event from QEMU. */
    void onMigrationStatus(String status) {
        if (ENDS.contains(status)) {
            end.complete(status);
        }
    }

    /** Saves the state of a paused machine. */
    byte[] save() throws IOException {
        try (SocketChannel channel = beginSave()) {
            return readAll(channel);
        }
    }

    /**
     * Saves the state of a running machine. QEMU pauses the guest after it has sent the static part.
     *
     * @param meanwhile receives a future that completes when the save has finished or failed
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
                    Background.shared().executor("state"));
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
        try (Listener listener = new Listener(directory.resolve(QemuCommand.SAVED_SOCKET))) {
            monitor.execute("migrate", uri(QemuCommand.SAVED_SOCKET), TIMEOUT_MS);
            return listener.accept(TIMEOUT_MS);
        }
    }

    /** Makes a machine that waits for a state start listening for it. */
    void expect() throws IOException {
        if (incoming != null) {
            return;
        }
        Path socket = directory.resolve(QemuCommand.STATE_SOCKET);
        Files.deleteIfExists(socket);
        monitor.execute("migrate-incoming", uri(QemuCommand.STATE_SOCKET), TIMEOUT_MS);
        try {
            incoming = SocketChannel.open(UnixDomainSocketAddress.of(socket));
        } finally {
            Files.deleteIfExists(socket);
        }
    }

    /** Loads a state into a machine that waits for one. */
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
        BoundedBuffer state = new BoundedBuffer(MAX_BYTES);
        state.addAll(Channels.newInputStream(channel));
        awaitEnd();
        return state.toArray();
    }

    private void awaitEnd() {
        String status = monitor.awaitEvent("the end of its migration", end, TIMEOUT_MS);
        if (!status.equals(COMPLETED)) {
            var said = monitor.execute("query-migrate", JsonNodeFactory.instance.objectNode(), TIMEOUT_MS);
            throw new MachineException("the transfer of QEMU's device state ended with status '" + status + "': "
                    + said.path("error-desc").asText("no reason given"));
        }
    }

    @Override
    public void close() throws IOException {
        if (incoming != null) {
            incoming.close();
        }
    }
}
