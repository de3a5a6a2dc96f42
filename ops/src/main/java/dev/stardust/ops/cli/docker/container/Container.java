package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.image.Images;
import dev.stardust.ops.cli.terminal.SessionClient;
import dev.stardust.ops.resource.Vms;
import java.io.Closeable;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantLock;
import java.util.stream.Stream;

/**
 * A container as Docker's clients see it. The fields that are not transient are stored. An operation holds {@link #lock},
 * and replaces a value instead of changing it, so that views need no lock.
 */
@JsonAutoDetect(fieldVisibility = JsonAutoDetect.Visibility.ANY)
final class Container {
    static final int SHORT_ID = 12;

    /** Testcontainers puts this label on everything that it creates. */
    static final String TEST_LABEL = "org.testcontainers";

    private static final String NEVER = "0001-01-01T00:00:00Z";

    enum Status {
        created,
        running,
        paused,
        restarting,
        exited
    }

    /**
     * A volume or a path of the client's machine.
     *
     * @param type {@code volume} or {@code bind}
     */
    record Mount(String type, String source, String target, boolean readOnly, boolean copies) {
        boolean isVolume() {
            return type.equals("volume");
        }
    }

    /** A port of the client's machine that leads to the guest. */
    record Port(String address, int hostPort, int guestPort) {}

    String id;

    /** Changes if the first start takes a spare. */
    volatile String vm;

    String imageId;
    String created;
    ObjectNode config;
    ObjectNode hostConfig;
    List<Mount> mounts = List.of();
    volatile String name;

    /** The aliases in each network, by the network's name. */
    volatile Map<String, List<String>> networks = Map.of();

    volatile Status status = Status.created;

    /** Whether its VM may exist. */
    volatile boolean hasVm;

    /** Whether that VM has been created completely, with the files that clients copied in before. */
    volatile boolean provisioned;

    volatile int exitCode;
    volatile String error = "";
    volatile String startedAt = NEVER;
    volatile String finishedAt = NEVER;

    /** The ports of its last start, which it gets again if its VM turns out to be running. */
    volatile List<Port> lastPorts = List.of();

    transient volatile List<Port> ports = List.of();

    /** The time of the warm start, if the container had one. */
    volatile String resumedAt;

    final transient ReentrantLock lock = new ReentrantLock();

    /** Counts the operations, so that a report from before one of them is not applied afterwards. */
    final transient AtomicLong operations = new AtomicLong();

    /** The number of restarts in progress. */
    final transient AtomicInteger restarts = new AtomicInteger();

    /** The clients that wait for the next start. */
    final transient List<CompletableFuture<SessionClient>> attachments = new CopyOnWriteArrayList<>();

    final transient CompletableFuture<Integer> removal = new CompletableFuture<>();
    transient volatile CompletableFuture<Integer> nextExit = new CompletableFuture<>();

    /** The last report of its VM, or null. */
    transient volatile Vms.Vm report;

    /** The session of the last client that attached, or null. */
    transient volatile SessionClient terminal;

    /** Closes the ports, or is null. */
    transient Closeable listener;

    /** When the guest was last used without its command, or null if it is not held. */
    transient Instant heldSince;

    /** Since when the cluster has not known its VM, or null. */
    transient Instant missingSince;

    transient String announcedHealth;

    /** The number of clients that follow its log. */
    final transient AtomicInteger followers = new AtomicInteger();

    boolean writesTo(String volume) {
        return mounts.stream().anyMatch(mount -> mount.source().equals(volume) && !mount.readOnly());
    }

    List<String> volumes() {
        return mounts.stream().filter(Mount::isVolume).map(Mount::source).toList();
    }

    Map<String, String> labels() {
        return Json.texts(config.path("Labels"));
    }

    boolean ofTest() {
        return "true".equals(labels().get(TEST_LABEL));
    }

    boolean hasRestartPolicy() {
        return !hostConfig.at("/RestartPolicy/Name").asText("").matches("|no");
    }

    boolean hasHealthCheck() {
        return !config.at("/Healthcheck/Test/0").asText("NONE").equals("NONE");
    }

    /** Whether the container is to be removed, now that it has exited. */
    boolean removesItself() {
        return hostConfig.path("AutoRemove").asBoolean() && restarts.get() == 0;
    }

    boolean runsCleaner() {
        return Images.isCleaner(image());
    }

    boolean active() {
        return status != Status.created && status != Status.exited;
    }

    boolean hasTerminal() {
        return config.path("Tty").asBoolean();
    }

    String image() {
        return config.path("Image").asText();
    }

    List<String> command() {
        return Stream.concat(
                        Json.strings(config.path("Entrypoint")).stream(), Json.strings(config.path("Cmd")).stream())
                .toList();
    }

    void requireRunning() {
        if (status != Status.running) {
            throw DockerException.conflict(
                    status == Status.paused
                            ? "Container " + id + " is paused, unpause the container first"
                            : "Container " + id + " is not running");
        }
    }
}
