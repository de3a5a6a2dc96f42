package dev.stardust.vm.guest.agent;

import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.spec.ResourceLimit;
import dev.stardust.vm.spec.SandboxSettings;
import dev.stardust.vm.spec.SharedMount;
import dev.stardust.vm.spec.VolumeMount;
import java.io.IOException;
import java.nio.channels.ByteChannel;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * The client for the guest agent, over one connection; see docs/internals/formats-agent.md. All methods are
 * asynchronous. A request fails with an {@link AgentException} if the agent rejects it or the connection is lost. The
 * guest is untrusted.
 */
public final class GuestAgent implements AutoCloseable {
    private static final int METRICS = 1;
    private static final int SHUT_DOWN = 2;
    private static final int SET_TIME = 3;
    private static final int FREEZE = 4;
    private static final int THAW = 5;
    private static final int NEW_IDENTITY = 6;
    private static final int PING = 7;
    private static final int START_WORKLOAD = 8;
    private static final int WORKLOAD_STATUS = 9;

    private static final int MOUNT_VOLUME = 10;
    private static final int SET_UP = 11;
    private static final int NEW_NETWORK = 12;
    private static final int HOLD = 13;
    private static final int RELEASE = 14;
    private static final int SET_MACS = 15;
    private static final int MOUNT_PERSISTENT = 16;
    private static final int MOUNT_SHARED = 32;
    private static final int BOOT = 33;
    private static final int LIMIT_MEMORY = 40;
    private static final int PREPARE_WORKLOAD = 41;
    private static final int WAITS_BEFORE_DISKS = 2;

    /** Long enough for the file server to fail over. */
    private static final long SERVER_WAIT_NS = TimeUnit.MINUTES.toNanos(4);

    private static final int MAX_METRICS = 256;

    private final AgentConnection connection;
    private final boolean parks;
    private final long waits;

    private GuestAgent(AgentConnection connection, List<AgentFields.Field> hello) {
        this.connection = connection;
        this.parks = AgentFields.number(hello, AgentFields.PARKS, 0) == 1;
        this.waits = AgentFields.number(hello, AgentFields.WAITS, 0);
    }

    /**
     * Performs the handshake over a blocking channel. The channel is closed with the returned client, or on failure.
     *
     * @param name the VM's name, for thread names
     * @param timeoutMs how long the agent may take to respond
     */
    public static CompletionStage<GuestAgent> connect(ByteChannel channel, String name, long timeoutMs) {
        AgentConnection connection = new AgentConnection(channel);
        connection.start("agent-" + name);
        return Handshake.greet(connection)
                .orTimeout(timeoutMs, TimeUnit.MILLISECONDS)
                .thenApply(reply -> new GuestAgent(connection, reply))
                .whenComplete((agent, failure) -> {
                    if (failure != null) {
                        connection.close();
                    }
                });
    }

    /** Converts a FAILED frame to an exception. */
    static AgentException failure(AgentFrame frame) throws IOException {
        List<AgentFields.Field> fields = AgentFields.parse(frame.payload());
        String text = AgentFields.text(fields, AgentFields.TEXT);
        String reason = AgentFields.text(fields, AgentFields.NAME);
        long errno = AgentFields.number(fields, AgentFields.ERRNO, 0);
        return new AgentException(
                reason.isEmpty() ? text : text + ": " + reason, errno < 0 || errno > Short.MAX_VALUE ? 0 : (int) errno);
    }

    /** Whether the guest has not mounted its root, and waits for {@link #boot}. */
    public boolean awaitsBoot() {
        return waits != 0;
    }

    /** Whether the guest waits, and has not read any disk. */
    public boolean isBeforeDisks() {
        return waits == WAITS_BEFORE_DISKS;
    }

    /**
     * Lets a waiting guest mount its root. Further requests need a new connection.
     *
     * @param options the agent's options, as on a kernel command line
     */
    public CompletionStage<Void> boot(String options, byte[] seed) {
        return done(BOOT, new AgentFields().add(AgentFields.TEXT, options).add(AgentFields.BYTES, seed));
    }

    /** Starts a command; the stage completes when it runs. */
    public CompletionStage<Execution> start(GuestCommand command, OutputListener listener) {
        return Execution.start(connection, command, listener);
    }

    /**
     * Starts the guest's main command. A second call during the same boot fails with {@link AgentException#BUSY}. The
     * output goes to attached clients and to the VM's log.
     *
     * @param secrets the contents of {@code /run/secrets/NAME}, readable only by the command's user; at most 64 KiB
     *     including the command
     * @return its pid in the guest
     */
    public CompletionStage<Long> startWorkload(GuestCommand command, Map<String, byte[]> secrets) {
        return startWorkload(command, secrets, false);
    }

    /** With {@code awaitsClients}, the agent keeps the first output until the next {@link #workloadStatus}. */
    public CompletionStage<Long> startWorkload(
            GuestCommand command, Map<String, byte[]> secrets, boolean awaitsClients) {
        AgentFields fields = workloadFields(command, secrets);
        return ask(START_WORKLOAD, awaitsClients ? fields.add(AgentFields.WAITS, 1) : fields)
                .thenCompose(answer -> parsed(() -> AgentFields.number(answer, AgentFields.PID)));
    }

    /** Creates the working directory and the secrets of the main command, without starting it. */
    public CompletionStage<Void> prepareWorkload(GuestCommand command, Map<String, byte[]> secrets) {
        return done(PREPARE_WORKLOAD, workloadFields(command, secrets));
    }

    private static AgentFields workloadFields(GuestCommand command, Map<String, byte[]> secrets) {
        AgentFields fields = command.fields();
        secrets.forEach((name, bytes) -> fields.add(AgentFields.NAME, name).add(AgentFields.BYTES, bytes));
        return fields;
    }

    /**
     * Attaches to the main command and delivers its last 64 KiB of output, followed by new output. A client that does
     * not consume output blocks the command. Several clients can attach. {@link Execution#kill} only detaches.
     */
    public CompletionStage<Execution> attach(OutputListener listener) {
        return Execution.attach(connection, listener);
    }

    /**
     * Mounts a disk in the guest, creating the mount point if necessary. Does nothing if it is already mounted there.
     *
     * @param serial the disk's serial number
     */
    public CompletionStage<Void> mountVolume(String serial, String path, boolean readOnly) {
        return done(MOUNT_VOLUME, mountFields(AgentFields.NAME, serial, path, readOnly));
    }

    /** Like the method above, and fills an empty volume if the mount asks for that. */
    public CompletionStage<Void> mountVolume(VolumeMount volume) {
        return volume.populate() == null
                ? mountVolume(volume.serial(), volume.path(), volume.readOnly())
                : done(
                        MOUNT_VOLUME,
                        new AgentFields()
                                .add(AgentFields.NAME, volume.serial())
                                .add(AgentFields.PATH, volume.path())
                                .add(AgentFields.MODE, 1));
    }

    /**
     * Mounts a directory or a file of the host in the guest, like {@link #mountVolume}.
     *
     * @param tag its virtio-fs tag
     */
    public CompletionStage<Void> mountDirectory(String tag, BindMount mount) {
        return done(
                MOUNT_VOLUME,
                mountFields(AgentFields.DIRECTORY, tag, mount.path(), mount.readOnly())
                        .add(AgentFields.MODE, mount.file() == null ? 0 : 1));
    }

    /** Mounts the VM's persistent memory, unless the guest did so during its boot. */
    public CompletionStage<Void> mountPersistentMemory() {
        return done(MOUNT_PERSISTENT, new AgentFields());
    }

    /**
     * Mounts a shared volume.
     *
     * @param address the address of its file server
     * @param client a name that no other client of that server has
     */
    public CompletionStage<Void> mountShared(SharedMount mount, String address, String client) {
        AgentFields fields = new AgentFields()
                .add(AgentFields.SERVER, address)
                .add(AgentFields.VALUE, client)
                .add(AgentFields.PATH, mount.path())
                .add(AgentFields.CODE, mount.readOnly() ? 1 : 0)
                .add(AgentFields.MODE, mount.populate() ? 1 : 0)
                .add(AgentFields.NANOSECONDS, SERVER_WAIT_NS);
        return done(
                MOUNT_SHARED, mount.subpath() == null ? fields : fields.add(AgentFields.DIRECTORY, mount.subpath()));
    }

    private static AgentFields mountFields(int by, String what, String path, boolean readOnly) {
        return new AgentFields().add(by, what).add(AgentFields.PATH, path).add(AgentFields.CODE, readOnly ? 1 : 0);
    }

    /**
     * Applies the guest settings, once per boot.
     *
     * @param directory the command's working directory, which is created if missing; or null
     */
    public CompletionStage<Void> setUp(GuestSetup setup, String directory) {
        AgentFields fields = new AgentFields();
        if (directory != null) {
            fields.add(AgentFields.DIRECTORY, directory);
        }
        if (setup.hosts() != null) {
            setup.hosts().forEach((name, address) -> fields.add(AgentFields.NAME, name)
                    .add(AgentFields.VALUE, address));
        }
        if (setup.dns() != null) {
            setup.dns().forEach(server -> fields.add(AgentFields.SERVER, server));
        }
        if (setup.tmpfs() != null) {
            setup.tmpfs().forEach((place, options) -> fields.add(AgentFields.PATH, place)
                    .add(AgentFields.TEXT, options));
        }
        if (setup.ulimits() != null) {
            setup.ulimits()
                    .forEach((name, limit) -> fields.add(
                            AgentFields.LIMIT,
                            ResourceLimit.NAMES.indexOf(name) + " " + limit.soft() + " " + limit.hard()));
        }
        if (setup.sysctls() != null) {
            setup.sysctls()
                    .forEach((name, value) -> fields.add(AgentFields.SYSCTL, name.replace('.', '/') + "=" + value));
        }
        SandboxSettings sandbox = setup.sandboxSettings();
        if (sandbox.changesPrivileges()) {
            fields.add(AgentFields.ADDED, sandbox.addedMask())
                    .add(AgentFields.DROPPED, sandbox.droppedMask())
                    .add(AgentFields.NO_NEW_PRIVILEGES, sandbox.noNewPrivileges() == null ? 0 : 1);
        }
        if (sandbox.init() != null) {
            fields.add(AgentFields.INIT, 1);
        }
        return ask(SET_UP, fields.add(AgentFields.CODE, setup.readOnly() == null ? 0 : 1))
                .thenCompose(answer ->
                        !sandbox.changesPrivileges() || AgentFields.number(answer, AgentFields.DROPPED, 0) == 1
                                ? CompletableFuture.completedStage(null)
                                : CompletableFuture.failedStage(new AgentException(
                                        "the guest's agent is too old to change capabilities. Boot the VM from its image instead of saved memory",
                                        0)));
    }

    /** Sets the memory limit of the guest's commands. Agents of 0.4 refuse it. */
    public CompletionStage<Void> limitMemory(long bytes) {
        return done(LIMIT_MEMORY, new AgentFields().add(AgentFields.SIZE, bytes));
    }

    /** Returns the state of the main command. */
    public CompletionStage<WorkloadStatus> workloadStatus() {
        return ask(WORKLOAD_STATUS, new AgentFields()).thenCompose(answer -> parsed(() -> WorkloadStatus.of(answer)));
    }

    /**
     * Copies a regular file from the guest atomically, preserving holes. An interrupted copy resumes if the source is
     * unchanged.
     *
     * @param io the executor for local file I/O
     * @return its size in bytes
     */
    public CompletionStage<Long> download(String path, Path target, Executor io) {
        return FileDownload.start(connection, path, target, io);
    }

    /**
     * Copies a regular file to the guest atomically, preserving holes and permissions. An interrupted copy resumes if
     * the source is unchanged.
     *
     * @param io the executor for local file I/O and for waiting on the guest
     * @return its size in bytes
     */
    public CompletionStage<Long> upload(Path source, String path, Executor io) {
        return FileUpload.start(connection, source, path, io);
    }

    /** Returns the guest's resource metrics. Each name ends with its unit. */
    public CompletionStage<SortedMap<String, Long>> metrics() {
        return ask(METRICS, new AgentFields()).thenCompose(fields -> {
            SortedMap<String, Long> metrics = new TreeMap<>();
            String name = "";
            for (AgentFields.Field field : fields) {
                if (field.tag() == AgentFields.NAME) {
                    name = field.text();
                } else if (field.tag() == AgentFields.VALUE && metrics.size() < MAX_METRICS) {
                    metrics.put(name, field.number());
                }
            }
            return CompletableFuture.completedFuture(metrics);
        });
    }

    /** Completes when either side has closed the connection. */
    public CompletionStage<Void> ended() {
        return connection.ended();
    }

    /** Checks that the agent responds. */
    public CompletionStage<Void> ping() {
        return done(PING, new AgentFields());
    }

    /** Asks the guest to shut down. Completes when the shutdown has started. */
    public CompletionStage<Void> shutDown() {
        return done(SHUT_DOWN, new AgentFields().add(AgentFields.CODE, 0));
    }

    /**
     * Stops the main command first, and then shuts the guest down.
     *
     * @param patienceS seconds that the command may take to exit
     * @param signal the stop signal
     */
    public CompletionStage<Void> shutDown(int patienceS, int signal) {
        return done(
                SHUT_DOWN,
                new AgentFields()
                        .add(AgentFields.CODE, 0)
                        .add(AgentFields.SECONDS, patienceS)
                        .add(AgentFields.SIGNAL, signal));
    }

    /** Sets the guest's clock, as after a restore. */
    public CompletionStage<Void> setTime(Instant now) {
        return done(
                SET_TIME,
                new AgentFields()
                        .add(AgentFields.SECONDS, now.getEpochSecond())
                        .add(AgentFields.NANOSECONDS, now.getNano()));
    }

    /**
     * Flushes and freezes the guest's file systems for a consistent snapshot. The guest thaws them itself after {@code
     * limitS} seconds, at most a minute, or when the connection is lost.
     */
    public CompletionStage<Void> freeze(int limitS) {
        return done(FREEZE, new AgentFields().add(AgentFields.SECONDS, limitS));
    }

    /** Thaws the file systems. Fails if they have already thawed, in which case the snapshot may be inconsistent. */
    public CompletionStage<Void> thaw() {
        return done(THAW, new AgentFields());
    }

    /**
     * Suspends the guest's processes until they are released or the clock is set, for at most 20 seconds of guest time.
     */
    public CompletionStage<Void> hold() {
        return done(HOLD, new AgentFields());
    }

    /** Resumes the processes that {@link #hold} suspended. */
    public CompletionStage<Void> release() {
        return done(RELEASE, new AgentFields());
    }

    /**
     * Gives a clone its own identity: it reseeds the random number generator and replaces the machine id and SSH host
     * keys. Repeating the call with the same identity does nothing.
     *
     * @param identity 32 lower-case hex digits
     * @param hostName the new host name, or null to keep it
     * @param seed random bytes, at most 4096
     */
    public CompletionStage<Void> newIdentity(String identity, String hostName, byte[] seed) {
        AgentFields fields = new AgentFields().add(AgentFields.VALUE, identity).add(AgentFields.BYTES, seed);
        if (hostName != null) {
            fields.add(AgentFields.NAME, hostName);
        }
        return done(NEW_IDENTITY, fields);
    }

    /**
     * Reseeds the guest's random number generator.
     *
     * @param seed random bytes, at most 4096
     */
    public CompletionStage<Void> stir(byte[] seed) {
        return done(NEW_IDENTITY, new AgentFields().add(AgentFields.BYTES, seed));
    }

    /**
     * Gives a clone its own network addresses.
     *
     * @param macs the MAC addresses of its Ethernet interfaces, in order
     * @param address for the first interface: {@code ADDRESS/PREFIX,GATEWAY,SERVER[,DOMAIN]} or {@code dhcp}
     */
    public CompletionStage<Void> newNetwork(List<String> macs, String address) {
        return done(NEW_NETWORK, withMacs(new AgentFields().add(AgentFields.TEXT, address), macs));
    }

    /** Changes the hardware addresses of the Ethernet interfaces, in their order, and nothing else. Older agents refuse it. */
    public CompletionStage<Void> setMacs(List<String> macs) {
        return done(SET_MACS, withMacs(new AgentFields(), macs));
    }

    private static AgentFields withMacs(AgentFields fields, List<String> macs) {
        macs.forEach(
                mac -> fields.add(AgentFields.BYTES, HexFormat.ofDelimiter(":").parseHex(mac)));
        return fields;
    }

    /** Runs a response parser and turns its exception into a failed stage. */
    private static <T> CompletionStage<T> parsed(Callable<T> parser) {
        try {
            return CompletableFuture.completedFuture(parser.call());
        } catch (Exception e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    private CompletionStage<Void> done(int operation, AgentFields fields) {
        return ask(operation, fields).thenAccept(answer -> {});
    }

    AgentConnection connection() {
        return connection;
    }

    boolean parks() {
        return parks;
    }

    CompletableFuture<List<AgentFields.Field>> ask(int operation, AgentFields fields) {
        return AgentCall.ask(connection, fields.add(AgentFields.OPERATION, operation));
    }

    @Override
    public void close() {
        connection.close();
    }
}
