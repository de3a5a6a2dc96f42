package dev.stardust.migration.worker;

import static dev.stardust.vm.platform.ProcessKind.BOTH;
import static dev.stardust.vm.worker.protocol.WorkerCodec.fromTree;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.security.cipher.AesGcm;
import dev.stardust.migration.core.RoundProgress;
import dev.stardust.migration.core.Slowing;
import dev.stardust.migration.page.KeyedHasher;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.vm.platform.RunsIn;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.server.HostedMachine;
import dev.stardust.vm.worker.server.WorkerOp;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

/**
 * The live migration operations that a node can call on a worker process. All are idempotent and run on the migration's
 * own threads. A failure is a {@link WorkerException} that names the failed step.
 *
 * <p>A broken stream cannot be repaired. The source cleans up with {@link #SEND_STOP}, and the target by destroying the
 * machine. Destroying a machine always stops its migration first.
 */
public final class MigrationOps {
    /**
     * Source: takes {@link SendStart}, connects to the target's worker and starts tracking the guest's writes. Stops
     * any session with a different stream. Returns an empty map.
     */
    public static final String SEND_START = "migration.send.start";

    /**
     * Source: takes {@link Round}, numbered from 1, and sends the dirty pages while the guest runs. Returns the {@code
     * RoundStats}; a repeated request returns the same result.
     */
    public static final String SEND_ROUND = "migration.send.round";

    /**
     * Source: takes no arguments. Pauses the guest, emits {@link #PAUSED_EVENT}, and sends the remaining data, the
     * device state and the end of the stream. Returns the {@code RoundStats} once the media driver has accepted
     * everything. The guest stays paused, even after a failure.
     */
    public static final String SEND_FINAL = "migration.send.final";

    /** Source: takes {@link Pace}, and limits the bandwidth of the following rounds except the final one. */
    public static final String SEND_PACE = "migration.send.pace";

    /** Source: takes no arguments, and returns {@link RoundProgress} immediately. */
    public static final String SEND_PROGRESS = "migration.send.progress";

    /** Source: takes {@link Known}, the pages that the following rounds need not send. */
    public static final String SEND_KNOWN = "migration.send.known";

    /** Source: takes no arguments, and returns an {@link OfferedDisk} for each writable disk, by position. */
    public static final String SEND_DISKS = "migration.send.disks";

    /** Source: takes {@link WarmUp}, and loads the code of a session while the target prepares. */
    public static final String SEND_WARM_UP = "migration.send.warm-up";

    /** Source: takes {@link Free}, and returns immediately. The first round skips those pages from then on. */
    public static final String SEND_FREE = "migration.send.free";

    /** Source: takes {@link ServePages}, and serves the target's requests until the next call or {@link #SEND_STOP}. */
    public static final String SEND_PAGES = "migration.send.pages";

    /** Target: takes {@link Base}, before {@link #RECEIVE_START} of a post-copy migration. */
    public static final String RECEIVE_BASE = "migration.receive.base";

    /**
     * Source: takes no arguments, stops the session if there is one, and returns its {@link Handover}. Does not resume
     * the guest.
     */
    public static final String SEND_STOP = "migration.send.stop";

    /**
     * Target: takes {@link ReceiveStart}, opens the stream and applies it to a machine that has not run. Returns {@code
     * {"session": TEXT}}, which is passed to the source.
     */
    public static final String RECEIVE_START = "migration.receive.start";

    /**
     * Target: takes no arguments. Returns {@link Handover} once memory, device state, disks and serial log match the
     * source's, with the disks and log on stable storage. Fails if the stream breaks.
     */
    public static final String RECEIVE_HOLD = "migration.receive.hold";

    /** Target: takes no arguments, and returns {@link Handover}. After this, no guest resumes by itself. */
    public static final String RECEIVE_STOP = "migration.receive.stop";

    /** Target: takes no arguments. Confirms that the handed-over guest stays, and releases its disk flushes. */
    public static final String RECEIVE_SETTLE = "migration.receive.settle";

    /**
     * A field that the target's node adds to a session: its worker may run the guest as soon as the transfer is
     * complete.
     */
    public static final String TAKES_OVER = "takesOver";

    /** A session field: the target's worker accepts the timestamps of the serial log. */
    static final String LOG_TIMES = "logTimes";

    /** A session field: the target's worker accepts a page as its difference to the page that it has. */
    static final String DIFFERENCES = "differences";

    /** A session field: see {@link SessionFields#blocksAsPages}. */
    static final String BLOCKS_AS_PAGES = "blocksAsPages";

    // Session fields that the target's worker sets: see SessionFields.
    static final String COMPRESSED_STATE = "compressedState";
    static final String HASHED_DISKS = "hashedDisks";

    // Session fields that the nodes add: see SessionFields.
    public static final String DISK_CHUNKS = "diskChunks";
    public static final String REPLY_ENDPOINT = "replyEndpoint";
    public static final String POST_COPY_PAGES = "postCopyPages";

    /** The event emitted when a guest is paused for its final round: {@code {"vm": NAME}}. */
    public static final String PAUSED_EVENT = "migration.paused";

    private final Map<HostedMachine, MachineMigration> machines = new ConcurrentHashMap<>();
    private final SharedTransports transports = new SharedTransports();
    private final AtomicBoolean isWarm = new AtomicBoolean();

    private MigrationOps() {}

    /**
     * The arguments of {@link #SEND_START}.
     *
     * @param aeronFolder the directory of this host's media driver
     * @param session the result of {@link #RECEIVE_START}
     */
    @RunsIn(BOTH)
    public record SendStart(String aeronFolder, String session) {}

    /**
     * The arguments of {@link #SEND_ROUND}.
     *
     * @param round the round's number, from 1
     * @param slowing the throttling during the round; null for none
     */
    @RunsIn(BOTH)
    public record Round(int round, @JsonInclude(JsonInclude.Include.NON_NULL) Slowing slowing) {
        /** Creates a round without throttling. */
        public Round(int round) {
            this(round, null);
        }
    }

    /**
     * The arguments of {@link #RECEIVE_START}.
     *
     * @param aeronFolder the directory of this host's media driver
     * @param endpoint this host's UDP {@code HOST:PORT}, which the source sends to
     * @param known the files of the {@link KnownPages} index offered to the source, in order
     * @param inPlace whether the source may let the machine's memory start as the first of those files
     */
    @RunsIn(BOTH)
    public record ReceiveStart(
            String aeronFolder, String endpoint, boolean sealed, List<String> known, boolean inPlace) {
        public ReceiveStart {
            known = known == null ? List.of() : List.copyOf(known);
        }
    }

    /**
     * The arguments of {@link #SEND_KNOWN}.
     *
     * @param index the path of a {@link KnownPages} index
     * @param key the key of the {@link KeyedHasher} that built it
     * @param inPlace whether the target's memory can start as the single file that the index covers
     */
    @RunsIn(BOTH)
    public record Known(String index, String key, boolean inPlace) {}

    /** The arguments of {@link #SEND_WARM_UP}. */
    @RunsIn(BOTH)
    public record WarmUp(String aeronFolder, boolean sealed) {}

    /** The arguments of {@link #SEND_FREE}: the guest's list of its free pages. */
    @RunsIn(BOTH)
    public record Free(byte[] runs) {}

    /**
     * The arguments of {@link #SEND_PAGES}.
     *
     * @param endpoint this host's UDP {@code HOST:PORT}, which the target sends its requests to
     * @param session the target's stream for the pages
     */
    @RunsIn(BOTH)
    public record ServePages(String aeronFolder, String endpoint, String session, int mibPerSecond) {}

    /** The arguments of {@link #RECEIVE_BASE}: the saved memory of which the machine's file is a copy, or null. */
    @RunsIn(BOTH)
    public record Base(String file) {}

    /** The arguments of {@link #SEND_PACE}. */
    @RunsIn(BOTH)
    public record Pace(int mibPerSecond) {}

    /**
     * The state of a guest's handover.
     *
     * @param handedOver on the source, whether it told the target to run the guest; on the target, whether it runs
     *     the guest
     * @param broken whether the target then failed to restore the guest or to sync its disks
     */
    record Handover(boolean handedOver, boolean broken) {
        static final Handover NONE = new Handover(false, false);
    }

    /** The body of {@link #PAUSED_EVENT}. */
    record Paused(String vm) {}

    /** The response to {@link #RECEIVE_START}. */
    record Opened(String session) {}

    /** Returns the operations by name, for one worker. */
    public static Map<String, WorkerOp> all() {
        MigrationOps ops = new MigrationOps();
        Map<String, WorkerOp> all = new HashMap<>(ops.ofSource());
        all.putAll(ops.ofTarget());
        all.put(SEND_WARM_UP, (args, vm, events) -> CompletableFuture.runAsync(
                        () -> ops.warmUp(fromTree(args, WarmUp.class)),
                        Background.shared().executor("send-" + vm.name()))
                .thenApply(done -> WorkerCodec.emptyBody()));

        return Map.copyOf(all);
    }

    /** A worker's first session would otherwise start with loading its native libraries and Aeron's client. */
    private void warmUp(WarmUp asked) {
        if (isWarm.getAndSet(true)) {
            return;
        }
        transports.lease(Path.of(given(asked.aeronFolder())), "").close();
        if (asked.sealed()) {
            AesGcm.loadLibrary();
        }
        PageEncoder.loadLibraries();
    }

    private Map<String, WorkerOp> ofSource() {
        return Map.of(
                SEND_START,
                (args, vm, events) -> {
                    SendStart start = fromTree(args, SendStart.class);
                    return with(vm, m -> m.startSending(given(start.aeronFolder()), given(start.session())));
                },
                SEND_ROUND,
                (args, vm, events) -> {
                    Round round = fromTree(args, Round.class);
                    return with(vm, m -> m.sender().round(round.round(), round.slowing()));
                },
                SEND_PACE,
                (args, vm, events) ->
                        with(vm, m -> m.sender().pace(fromTree(args, Pace.class).mibPerSecond())),
                SEND_PROGRESS,
                (args, vm, events) -> with(
                        vm, m -> CompletableFuture.completedStage(m.sender().soFar())),
                SEND_KNOWN,
                (args, vm, events) -> {
                    Known known = fromTree(args, Known.class);
                    given(known.index());
                    return with(vm, m -> m.sender().useKnownPages(known));
                },
                SEND_DISKS,
                (args, vm, events) -> CompletableFuture.supplyAsync(
                        () -> WorkerCodec.toTree(SourceDisks.chunksOf(vm.disks())),
                        Background.shared().executor("send-" + vm.name())),
                SEND_FREE,
                (args, vm, events) ->
                        with(vm, m -> m.markFree(fromTree(args, Free.class).runs())),
                SEND_PAGES,
                (args, vm, events) -> with(vm, m -> m.servePages(fromTree(args, ServePages.class))),
                SEND_FINAL,
                (args, vm, events) ->
                        with(vm, m -> m.sender().finish(() -> events.emit(PAUSED_EVENT, new Paused(vm.name())))),
                SEND_STOP,
                (args, vm, events) -> with(vm, MachineMigration::stopSending));
    }

    private Map<String, WorkerOp> ofTarget() {
        return Map.of(
                RECEIVE_STOP,
                (args, vm, events) -> with(vm, MachineMigration::stopReceiving),
                RECEIVE_BASE,
                (args, vm, events) -> {
                    vm.setFormerBase(fromTree(args, Base.class).file());
                    return CompletableFuture.completedStage(WorkerCodec.emptyBody());
                },
                RECEIVE_SETTLE,
                (args, vm, events) -> with(vm, MachineMigration::settle),
                RECEIVE_START,
                (args, vm, events) -> {
                    ReceiveStart start = fromTree(args, ReceiveStart.class);
                    given(start.aeronFolder());
                    given(start.endpoint());
                    return with(vm, m -> m.startReceiving(start));
                },
                RECEIVE_HOLD,
                (args, vm, events) -> with(vm, m -> m.receiver().held()));
    }

    private CompletionStage<JsonNode> with(HostedMachine vm, Function<MachineMigration, CompletionStage<?>> operation) {
        MachineMigration migration = machines.computeIfAbsent(vm, this::begin);
        return operation
                .apply(migration)
                .thenApply(reply -> reply == null ? WorkerCodec.emptyBody() : WorkerCodec.toTree(reply));
    }

    private MachineMigration begin(HostedMachine vm) {
        MachineMigration migration = new MachineMigration(vm, transports);
        boolean lives = vm.beforeDestroy(() -> migration.end().thenRun(() -> machines.remove(vm)));
        if (!lives) {
            throw new WorkerException(WorkerException.Code.CONFLICT, vm.name() + " is being destroyed");
        }
        return migration;
    }

    private static String given(String field) {
        if (field == null || field.isEmpty()) {
            throw new WorkerException(WorkerException.Code.BAD_REQUEST, "a field of the request is missing");
        }
        return field;
    }
}
