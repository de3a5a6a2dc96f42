package dev.stardust.vm.guest;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.guest.agent.ExitStatus;
import dev.stardust.vm.guest.agent.WorkloadStatus;
import dev.stardust.vm.spec.HealthCheck;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongUnaryOperator;

/**
 * Supervises the guest agent of one running VM: connecting, guest setup, the main command, pings and health checks. It
 * is a pure state machine that takes timestamped events and returns the steps to perform. Times are milliseconds on a
 * monotonic clock.
 */
final class AgentSupervisor {

    static final int NOT_FOUND_CODE = 127;
    static final int NOT_EXECUTABLE_CODE = 126;
    static final int NOT_STARTED_CODE = 125;

    private static final int ENOENT = 2;
    private static final int EIO = 5;
    private static final int EACCES = 13;
    private static final int EBUSY = 16;

    private static final RetryPolicy RECONNECT = RetryPolicy.POLL.doublingTo(Duration.ofSeconds(3));
    private static final long PING_INTERVAL_MS = 15_000;

    /** A guest on an overloaded host responds late. After this much silence the connection counts as dead. */
    private static final long PING_TIMEOUT_MS = 30_000;

    /** The bounds of the pause between the checks of a guest that is not healthy. The pause grows with the wait. */
    private static final long FIRST_INTERVAL_MS = 500;

    private static final long START_INTERVAL_MS = 5_000;

    private static final long NEVER = Long.MAX_VALUE;
    private static final long MS_PER_S = 1_000;

    /** An action for the caller to perform. */
    sealed interface Step {}

    /** Steps without parameters. */
    enum Do implements Step {
        CONNECT,
        CLOSE,
        /** Save the guest as a cached boot, before anything specific to this VM is done to it. */
        KEEP_BOOT,
        /** Give a clone its own identity, unless it has one already. */
        IDENTIFY,
        SET_TIME,
        /** Mount the volumes and apply the guest settings. This step is idempotent. */
        PREPARE,
        ASK_WORKLOAD,
        /** Create the files of a main command that is held. */
        PREPARE_WORKLOAD,
        START_WORKLOAD,
        /** Attach to the running main command to learn when it exits. */
        FOLLOW,
        PING,
        CHECK_HEALTH,
        STOP_CHECK
    }

    /** Report that the guest's readiness or health has changed. */
    record Report(GuestStatus view) implements Step {}

    /**
     * Report that the main command has exited or could not be started. In the second case {@code errno} is the Linux
     * error number.
     */
    record Exit(String reason, int code, int errno) implements Step {}

    private enum Phase {
        CONNECTING,
        RESTING,
        /** Connected, and being saved as a cached boot. */
        KEPT,
        /** Connected, and being set up for the main command. */
        PREPARING,
        UP,
        /** The VM has no agent socket. */
        ABSENT
    }

    private final boolean clone;
    private boolean prepares;
    private final boolean command;
    private final HealthCheck check;
    private Phase phase = Phase.CONNECTING;
    private long failedConnects;
    private long retryAtMs = NEVER;
    private long pingAtMs = NEVER;
    private long pingUntilMs = NEVER;
    private long checkAtMs = NEVER;
    private long checkUntilMs = NEVER;
    private long startPeriodEndMs = NEVER;
    private long checkedMs;
    /** A failed check before this time does not count, so the early checks do not shorten the time to a verdict. */
    private long countsAtMs;

    private long waitingSinceMs;
    private String problem = "";
    private boolean started;

    /** Whether the guest had no main command yet when this supervisor asked. */
    private boolean launchedCommand;

    /** Whether the main command must wait for {@link #release}. */
    private boolean held;

    /** Whether only the hold keeps the main command from starting. */
    private boolean awaitsRelease;

    private int failures;
    private String health;
    private boolean exitReported;
    private boolean fresh;

    /** Whether the guest was set up before it slept, so that only its clock is wrong. */
    private boolean slept;

    private GuestStatus reported = GuestStatus.NONE;

    /**
     * Creates the state machine for a guest whose agent has not been contacted yet.
     *
     * @param clone whether the guest resumed from saved memory
     * @param prepares whether the guest needs setup before its main command, such as mounting volumes
     * @param command whether the VM has a main command
     * @param check the health check, or null
     */
    AgentSupervisor(boolean clone, boolean prepares, boolean command, HealthCheck check) {
        this.fresh = !clone;
        this.clone = clone;
        this.prepares = prepares;
        this.command = command;
        this.check = check;
        this.health = check == null ? "" : GuestStatus.STARTING;
    }

    /** Sets whether the next connection sets the guest up, after a device was added or removed. */
    void prepares(boolean needed) {
        prepares = needed;
    }

    boolean isUp() {
        return phase == Phase.UP;
    }

    boolean isAbsent() {
        return phase == Phase.ABSENT;
    }

    boolean hasCommand() {
        return command;
    }

    /** Whether the main command is about to be started. */
    boolean awaitsCommand() {
        return command && !started && !exitReported;
    }

    /** Like {@link #begin}, but the main command waits for {@link #release}. */
    List<Step> beginHeld() {
        held = true;
        return begin();
    }

    boolean isHeld() {
        return held;
    }

    /** Whether the guest is set up, and its main command is held. */
    boolean awaitsRelease() {
        return awaitsRelease;
    }

    List<Step> workloadPrepared() {
        awaitsRelease = held;
        return held ? steps() : steps(Do.START_WORKLOAD);
    }

    /** Lets the main command start. A repeated call has no effect. */
    List<Step> release() {
        held = false;
        return awaitsRelease ? workloadPrepared() : steps();
    }

    /** Returns the status that was reported last. */
    GuestStatus view() {
        return reported;
    }

    /** Returns when {@link #wake} is due, or {@code Long.MAX_VALUE} for never. */
    long wakeAtMs() {
        return Math.min(Math.min(retryAtMs, Math.min(pingAtMs, pingUntilMs)), Math.min(checkAtMs, checkUntilMs));
    }

    List<Step> begin() {
        phase = Phase.CONNECTING;
        return steps(Do.CONNECT);
    }

    List<Step> connected(long nowMs) {
        retryAtMs = NEVER;
        if (fresh) {
            fresh = false;
            phase = Phase.KEPT;
            return steps(Do.KEEP_BOOT);
        }
        return setUpGuest(nowMs);
    }

    /** Continues after the cached boot has been saved. */
    List<Step> bootCached(long nowMs) {
        return phase == Phase.KEPT ? setUpGuest(nowMs) : steps();
    }

    /** Notes that the connection was closed because the VM sleeps. Health checks continue after the next connection. */
    List<Step> asleep(long nowMs) {
        if (phase == Phase.ABSENT) {
            return steps();
        }
        slept |= phase == Phase.UP;
        checkAtMs = NEVER;
        checkUntilMs = NEVER;
        return lost(nowMs);
    }

    /** Continues after the guest was paused or asleep. That time counts towards no timeout. */
    List<Step> resumed(long suspendedMs) {
        LongUnaryOperator later = atMs -> atMs == NEVER ? NEVER : atMs + suspendedMs;
        pingUntilMs = later.applyAsLong(pingUntilMs);
        startPeriodEndMs = later.applyAsLong(startPeriodEndMs);
        countsAtMs += suspendedMs;
        checkAtMs = later.applyAsLong(checkAtMs);
        checkUntilMs = later.applyAsLong(checkUntilMs);
        if (phase == Phase.RESTING) {
            retryAtMs = NEVER;
            failedConnects = 0;
            return begin();
        }
        return phase == Phase.UP || phase == Phase.PREPARING ? steps(Do.SET_TIME) : steps();
    }

    /** Returns the total duration of the health checks so far. */
    long checkingMs(long nowMs) {
        return checkedMs + (checkUntilMs == NEVER ? 0 : nowMs - (checkUntilMs - check.timeoutS() * MS_PER_S));
    }

    private List<Step> setUpGuest(long nowMs) {
        if (slept) {
            slept = false;
            phase = Phase.UP;
            pingAtMs = nowMs + PING_INTERVAL_MS;
            return addReadySteps(steps(Do.SET_TIME), nowMs);
        }
        phase = prepares ? Phase.PREPARING : Phase.UP;
        pingAtMs = nowMs + PING_INTERVAL_MS;
        List<Step> steps = clone ? steps(Do.IDENTIFY, Do.SET_TIME) : steps(Do.SET_TIME);
        if (prepares) {
            steps.add(Do.PREPARE);
            return steps;
        }
        return addReadySteps(steps, nowMs);
    }

    List<Step> prepared(long nowMs) {
        phase = Phase.UP;
        return addReadySteps(steps(), nowMs);
    }

    /** The main command must not run, because it would write to the root disk instead of the missing volume. */
    List<Step> notPrepared(String why, int errno) {
        return reportExit(why, NOT_STARTED_CODE, errno == 0 ? EIO : errno);
    }

    /** Adds the steps that follow once the guest is ready. */
    private List<Step> addReadySteps(List<Step> steps, long nowMs) {
        if (exitReported) {
            return steps;
        }
        if (command) {
            steps.add(Do.ASK_WORKLOAD);
        } else {
            started = true;
            expectCheck(nowMs);
        }
        return withReport(steps);
    }

    List<Step> notConnected(long nowMs) {
        phase = Phase.RESTING;
        retryAtMs = nowMs + RECONNECT.delay(++failedConnects).toMillis();
        return steps();
    }

    List<Step> absent() {
        phase = Phase.ABSENT;
        return steps();
    }

    List<Step> lost(long nowMs) {
        awaitsRelease = false;
        pingAtMs = NEVER;
        pingUntilMs = NEVER;
        if (checkUntilMs != NEVER) {
            checkUntilMs = NEVER;
            expectCheck(nowMs);
        }
        return notConnected(nowMs);
    }

    List<Step> workloadStatus(WorkloadStatus status, long nowMs) {
        failedConnects = 0;
        return switch (status.state()) {
            case NONE -> {
                launchedCommand = true;
                yield steps(held ? Do.PREPARE_WORKLOAD : Do.START_WORKLOAD);
            }
            case RUNNING -> workloadRuns(nowMs);
            case EXITED -> exited(status.exit());
        };
    }

    List<Step> workloadRuns(long nowMs) {
        started = true;
        expectCheck(nowMs);
        return steps(Do.FOLLOW);
    }

    List<Step> workloadNotStarted(String why, int errno, long nowMs) {
        return switch (errno) {
            case EBUSY -> workloadRuns(nowMs);
            case ENOENT -> reportExit(why, NOT_FOUND_CODE, errno);
            case EACCES -> reportExit(why, NOT_EXECUTABLE_CODE, errno);
            default -> reportExit("cannot start the command: " + why, NOT_STARTED_CODE, errno);
        };
    }

    List<Step> exited(ExitStatus status) {
        String cause = status.outOfMemory()
                ? ": it was killed for running out of memory. Raise the limit with --memory, with 'memory' in a deployment file, or with 'mem_limit' in a Compose file"
                : "";
        return reportExit("the command exited with code " + status.code() + cause, status.code(), 0);
    }

    /** The agent sent an unexpected response. Reconnecting may help. */
    List<Step> protocolError() {
        return steps(Do.CLOSE);
    }

    List<Step> pong(long nowMs) {
        failedConnects = 0;
        pingUntilMs = NEVER;
        pingAtMs = nowMs + PING_INTERVAL_MS;
        return steps();
    }

    /** @param failure how the check failed, or null if it passed */
    List<Step> checked(String failure, long nowMs) {
        if (checkUntilMs == NEVER) {
            return steps(); // The check timed out and was already counted as failed.
        }
        count(failure, nowMs);
        return steps();
    }

    List<Step> wake(long nowMs) {
        List<Step> steps = new ArrayList<>();
        if (nowMs >= retryAtMs) {
            retryAtMs = NEVER;
            phase = Phase.CONNECTING;
            steps.add(Do.CONNECT);
        }
        if (nowMs >= pingUntilMs) {
            pingUntilMs = NEVER;
            steps.add(Do.CLOSE);
        }
        if (nowMs >= pingAtMs) {
            pingAtMs = NEVER;
            pingUntilMs = nowMs + PING_TIMEOUT_MS;
            steps.add(Do.PING);
        }
        if (nowMs >= checkUntilMs) {
            count("it did not finish within " + check.timeoutS() + " s", nowMs);
            steps.add(Do.STOP_CHECK);
        }
        if (nowMs >= checkAtMs && phase != Phase.UP) {
            count("the guest agent does not respond", nowMs); // The guest may hang.
        } else if (nowMs >= checkAtMs) {
            checkAtMs = NEVER;
            checkUntilMs = nowMs + check.timeoutS() * MS_PER_S;
            steps.add(Do.CHECK_HEALTH);
        }
        return withReport(steps);
    }

    private void expectCheck(long nowMs) {
        if (check == null) {
            return;
        }
        long intervalMs = check.intervalS() * MS_PER_S;
        if (startPeriodEndMs == NEVER) {
            startPeriodEndMs = nowMs + check.graceS() * MS_PER_S;
            waitingSinceMs = nowMs;
            countsAtMs = nowMs + intervalMs;
        }
        long earlyMs = Math.min(START_INTERVAL_MS, Math.max(FIRST_INTERVAL_MS, (nowMs - waitingSinceMs) / 4));
        checkAtMs = health.equals(GuestStatus.HEALTHY)
                ? nowMs + intervalMs
                : Math.min(nowMs + Math.min(intervalMs, earlyMs), countsAtMs > nowMs ? countsAtMs : NEVER);
    }

    private boolean isInStartPeriod(long nowMs) {
        return nowMs < startPeriodEndMs && health.equals(GuestStatus.STARTING);
    }

    private void count(String failure, long nowMs) {
        checkedMs = checkingMs(nowMs);
        checkUntilMs = NEVER;
        if (failure == null) {
            failures = 0;
            health = GuestStatus.HEALTHY;
            countsAtMs = nowMs;
        } else if (nowMs >= countsAtMs && !isInStartPeriod(nowMs)) {
            countsAtMs = nowMs + check.intervalS() * MS_PER_S;
            if (++failures >= check.retries()) {
                health = GuestStatus.UNHEALTHY;
                problem = failure;
            }
        }
        expectCheck(nowMs);
    }

    private List<Step> reportExit(String reason, int code, int errno) {
        if (exitReported) {
            return steps();
        }
        exitReported = true;
        checkAtMs = NEVER;
        checkUntilMs = NEVER;
        List<Step> steps = steps();
        steps.add(new Exit(reason, code, errno));
        return steps;
    }

    private List<Step> steps(Step... steps) {
        return withReport(new ArrayList<>(List.of(steps)));
    }

    private List<Step> withReport(List<Step> steps) {
        GuestStatus now = new GuestStatus(
                phase == Phase.UP,
                health,
                started,
                health.equals(GuestStatus.UNHEALTHY) ? problem : "",
                started && clone && !launchedCommand);
        if (!now.equals(reported)) {
            reported = now;
            steps.add(new Report(now));
        }
        return steps;
    }
}
