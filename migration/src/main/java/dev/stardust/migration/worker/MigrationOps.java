package dev.stardust.migration.worker;

import static dev.stardust.vm.worker.WorkerCodec.fromTree;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.migration.core.RoundSoFar;
import dev.stardust.migration.core.Slowing;
import dev.stardust.migration.page.KeyedHasher;
import dev.stardust.vm.worker.HostedMachine;
import dev.stardust.vm.worker.WorkerCodec;
import dev.stardust.vm.worker.WorkerException;
import dev.stardust.vm.worker.WorkerOp;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/**
 * The operations that migrations add to a worker. All are idempotent and do their work on threads of the migration. A
 * failure is a {@link WorkerException} that names what failed; a stream that broke cannot be mended: {@link #SEND_STOP}
 * ends the source's part, the destruction of the machine the target's.
 *
 * <p>Destroying a machine ends its part in a migration before.
 */
public final class MigrationOps {
    /**
     * Source: takes {@link SendStart}; connects to the target's worker and begins to note what the guest writes. Ends a
     * session that was begun with another stream. Answers an empty map.
     */
    public static final String SEND_START = "migration.send.start";

    /**
     * Source: takes {@link Round}, counted from 1 up; sends what is dirty while the guest runs. Answers the
     * {@code RoundStats}; asked for the same round again, the same ones.
     */
    public static final String SEND_ROUND = "migration.send.round";

    /**
     * Source: takes nothing; pauses the guest, emits {@link #PAUSED_EVENT}, sends the rest and the device state, and the
     * stream's end. Answers the {@code RoundStats} when all of it is with the media driver, which goes on sending it; the
     * guest stays paused, also after a failure.
     */
    public static final String SEND_FINAL = "migration.send.final";

    /** Source: takes {@link Pace}, for the rounds that follow while the guest runs. */
    public static final String SEND_PACE = "migration.send.pace";

    /** Source: takes nothing, and answers {@link RoundSoFar} at once. */
    public static final String SEND_PROGRESS = "migration.send.progress";

    /** Source: takes {@link Known}, for the rounds that follow. */
    public static final String SEND_KNOWN = "migration.send.known";

    /** Source: takes nothing; ends the session, and answers {@link Handover} of it. Nothing to end is no error. Does not let the guest run. */
    public static final String SEND_STOP = "migration.send.stop";

    /**
     * Target: takes {@link ReceiveStart}; opens the stream and applies what comes to a machine that has not run. Answers
     * {@code {"session": TEXT}}, which goes to the source as it is.
     */
    public static final String RECEIVE_START = "migration.receive.start";

    /**
     * Target: takes nothing; answers {@link Handover} once the machine is the source's: memory, device state, disks and
     * serial log, the latter two on stable storage. Fails when the stream broke, or will.
     */
    public static final String RECEIVE_HOLD = "migration.receive.hold";

    /** Target: takes nothing; no guest begins to run by itself after it. Answers {@link Handover}. */
    public static final String RECEIVE_STOP = "migration.receive.stop";

    /** Target: takes nothing; the guest that was handed over stays, so its flushes are answered. */
    public static final String RECEIVE_SETTLE = "migration.receive.settle";

    /** A field that the target's node adds to a session: its worker may run the guest as soon as it has it. */
    public static final String TAKES_OVER = "takesOver";

    /** A field of a session: the target's worker accepts the times of the serial log. */
    static final String LOG_TIMES = "logTimes";

    /** Does nothing, and is unknown to workers that would send a sealed stream in plain text. */
    public static final String SEALS = "migration.seals";

    /** The event that tells that a guest was paused for its last round: {@code {"vm": NAME}}. */
    public static final String PAUSED_EVENT = "migration.paused";

    private final Map<HostedMachine, MachineMigration> machines = new ConcurrentHashMap<>();
    private final SharedTransports transports = new SharedTransports();

    private MigrationOps() {}

    /**
     * What {@link #SEND_START} takes.
     *
     * @param aeronFolder folder of this host's media driver
     * @param session what {@link #RECEIVE_START} answered
     */
    public record SendStart(String aeronFolder, String session) {}

    /**
     * What {@link #SEND_ROUND} takes.
     *
     * @param round from 1
     * @param slowing how the guest is held back meanwhile; null, and unknown to older workers, for not at all
     */
    public record Round(int round, @JsonInclude(JsonInclude.Include.NON_NULL) Slowing slowing) {
        /** One in which the guest runs as it likes. */
        public Round(int round) {
            this(round, null);
        }
    }

    /**
     * What {@link #RECEIVE_START} takes.
     *
     * @param aeronFolder folder of this host's media driver
     * @param endpoint {@code HOST:PORT}, UDP, of this host, which the source sends to
     * @param known the files of the {@link KnownPages} that the source is told of, in order
     * @param inPlace whether the source may have the machine's memory begin as the first of them
     */
    public record ReceiveStart(
            String aeronFolder, String endpoint, boolean sealed, List<String> known, boolean inPlace) {
        public ReceiveStart {
            known = known == null ? List.of() : List.copyOf(known);
        }

        /** One whose known pages are copied. */
        public ReceiveStart(String aeronFolder, String endpoint, boolean sealed, List<String> known) {
            this(aeronFolder, endpoint, sealed, known, false);
        }

        /** For a source that is told of no pages. */
        public ReceiveStart(String aeronFolder, String endpoint, boolean sealed) {
            this(aeronFolder, endpoint, sealed, null);
        }
        /** In plain text. */
        public ReceiveStart(String aeronFolder, String endpoint) {
            this(aeronFolder, endpoint, false);
        }
    }

    /**
     * What {@link #SEND_KNOWN} takes.
     *
     * @param index the path of an index of {@link KnownPages}
     * @param key of the {@link KeyedHasher} that made it; null, and unknown to older workers, for one of BLAKE3
     * @param inPlace whether the target's memory can begin as its one file, which the index is all of; null as the key is
     */
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public record Known(String index, String key, Boolean inPlace) {
        /** One of BLAKE3. */
        public Known(String index) {
            this(index, null, null);
        }
    }

    /** What {@link #SEND_PACE} takes. */
    public record Pace(int mibPerSecond) {}

    /**
     * What became of a guest.
     *
     * @param handedOver whether the source has told the target to run it; whether the target does
     * @param broken whether the target has failed since: to restore it, or to put its disks on stable storage
     */
    record Handover(boolean handedOver, boolean broken) {
        static final Handover NONE = new Handover(false, false);
    }

    /** The body of {@link #PAUSED_EVENT}. */
    record Paused(String vm) {}

    /** The body that answers {@link #RECEIVE_START}. */
    record Opened(String session) {}

    /** The operations by name, for one worker. */
    public static Map<String, WorkerOp> all() {
        MigrationOps ops = new MigrationOps();
        Map<String, WorkerOp> all = new HashMap<>(ops.ofSource());
        all.putAll(ops.ofTarget());
        all.put(SEALS, (args, vm, events) -> CompletableFuture.completedStage(JsonNodeFactory.instance.objectNode()));
        return Map.copyOf(all);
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
                    return with(vm, m -> m.sender().know(known));
                },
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
