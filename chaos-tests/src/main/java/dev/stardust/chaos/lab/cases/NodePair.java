package dev.stardust.chaos.lab.cases;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.node.EmbeddedNode;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a cluster of two complete nodes inside this JVM. Each is a voter with its own actor system, Aeron media driver
 * and in-process workers.
 */
final class NodePair implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(NodePair.class);

    static final String ONE = "one";
    static final String TWO = "two";

    static final int PORT_BASE_ONE = 7700;
    private static final int PORT_BASE_TWO = 7710;

    /** Enough for a cold JVM on emulated CPUs. */
    private static final int LIMIT_S = 900;

    /** Durations in the lab machine are not realistic. */
    private static final String DOWNTIME_LIMIT_MS = "10000";

    private static final int TRIES = 15;

    private final Path directory;
    private final EmbeddedNode one;
    private final EmbeddedNode two;

    private NodePair(Path directory, EmbeddedNode one, EmbeddedNode two) {
        this.directory = directory;
        this.one = one;
        this.two = two;
    }

    /** Starts both nodes and forms the cluster. */
    static NodePair start(Path directory) throws IOException, InterruptedException {
        EmbeddedNode one = node(directory, ONE, PORT_BASE_ONE);
        EmbeddedNode two = node(directory, TWO, PORT_BASE_TWO);
        NodePair pair = new NodePair(directory, one, two);
        try {
            await(one.ask(Nodes.INIT, null));
            await(two.join(one));
            return pair;
        } catch (IOException | InterruptedException | RuntimeException e) {
            pair.close();
            throw e;
        }
    }

    static EmbeddedNode node(Path directory, String name, int portBase) throws IOException {
        return EmbeddedNode.start(
                "--data",
                directory.resolve(name).toString(),
                "--name",
                name,
                // Creating keys and TLS sessions is slow on emulated CPUs, and other tests cover it.
                "--insecure",
                // Only KVM is available here, and probing for it would take half a minute.
                "--hypervisor",
                "kvm",
                "--port-base",
                Integer.toString(portBase),
                "--downtime-limit-ms",
                DOWNTIME_LIMIT_MS);
    }

    /** Imports an image, on both nodes. */
    void importImage(String name, Path file) throws IOException, InterruptedException {
        withRetries("import", () -> one.ask(Images.IMPORT, new Images.Import(name, file.toString(), null)));
    }

    void run(JsonNode vm) throws IOException, InterruptedException {
        await(one.ask(Vms.RUN, vm));
    }

    /** Migrates a VM and returns the statistics. A cancelled attempt leaves the VM on its source, so it is retried. */
    Vms.Migration migrate(String vm, String to) throws IOException, InterruptedException {
        return withRetries("move", () -> one.ask(Vms.MIGRATE, new Vms.Migrate(to, null, null, null), "vm", vm));
    }

    /**
     * Retries a request. The first request between the nodes loads so many classes that it may time out in the lab
     * machine.
     */
    private static <T> T withRetries(String what, Supplier<CompletionStage<T>> request)
            throws IOException, InterruptedException {
        for (int attempt = 1; ; attempt++) {
            try {
                return await(request.get());
            } catch (IOException e) {
                if (attempt == TRIES) {
                    throw e;
                }
                LOG.warn("attempt {} of the {} failed: {}", attempt, what, e.getMessage());
            }
        }
    }

    Vms.Vm vm(String name) throws IOException, InterruptedException {
        return await(two.ask(Vms.GET, null, "vm", name)).vm();
    }

    /** The VM's directory on a node. */
    Path vmDirectory(String node, String vm) {
        return directory.resolve(node).resolve("vms").resolve(vm);
    }

    static <T> T await(CompletionStage<T> stage) throws IOException, InterruptedException {
        try {
            return stage.toCompletableFuture().get(LIMIT_S, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw new IOException(e.getCause().getMessage(), e.getCause());
        } catch (TimeoutException e) {
            throw new IOException("a node did not respond within " + LIMIT_S + " s", e);
        }
    }

    @Override
    public void close() throws IOException {
        try (one) {
            two.close();
        }
    }
}
