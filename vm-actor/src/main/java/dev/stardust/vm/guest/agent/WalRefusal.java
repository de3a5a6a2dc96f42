package dev.stardust.vm.guest.agent;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.background.Background;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * A guest's report that it has refused a process a SQLite database on a shared volume in WAL mode.
 *
 * @param database the database's path in the guest
 * @param reason the agent's code for the reason
 * @param holder the {@link #claimNumber} of the VM that uses the database, or 0
 */
public record WalRefusal(String database, long reason, long holder) {
    private static final int WAL_REFUSAL = 34;
    private static final int UNRECOVERED = 1;
    private static final int LOG_NOT_SHARED = 2;
    private static final int CLAIM_DIGITS = 15;

    /** Leaves space for the remedy within the length of an event. */
    private static final int MAX_PATH_LENGTH = 100;

    private static final Executor PACED = Background.shared().delayed("wal-refusals", 50);

    /** Returns the number, from 1 to 2^60 - 1, with which the VM's guest claims databases. */
    public static long claimNumber(ResolvedSpec vm) {
        String digits = Sha256.of(Objects.requireNonNullElse(vm.id(), vm.name()));
        return Long.parseLong(digits.substring(0, CLAIM_DIGITS), 16) | 1;
    }

    /** Reports the guest's refusals until the connection closes. It does nothing for an agent without the operation. */
    public static void follow(GuestAgent agent, Consumer<WalRefusal> listener) {
        follow(agent, listener, new Throttle());
    }

    private static void follow(GuestAgent agent, Consumer<WalRefusal> listener, Throttle throttle) {
        var unused = agent.ask(WAL_REFUSAL, new AgentFields())
                .thenAcceptAsync(
                        fields -> {
                            String path = AgentFields.text(fields, AgentFields.PATH);
                            int excess = path.length() - MAX_PATH_LENGTH;
                            WalRefusal refusal = new WalRefusal(
                                    excess > 0 ? "..." + path.substring(excess) : path,
                                    AgentFields.number(fields, AgentFields.CODE, 0),
                                    AgentFields.number(fields, AgentFields.VALUE, 0));
                            if (throttle.admits(refusal, System.nanoTime())) {
                                listener.accept(refusal);
                            }
                            follow(agent, listener, throttle);
                        },
                        PACED);
    }

    /**
     * Returns the text of the event.
     *
     * @param peers the VMs that may be the holder
     */
    public String describe(Stream<ResolvedSpec> peers) {
        String failed = "cannot open the SQLite database " + database + " (disk I/O error): ";
        if (reason == LOG_NOT_SHARED) {
            return failed
                    + "only that file is shared, but WAL mode also needs the files beside it. Mount its directory";
        }
        if (reason == UNRECOVERED) {
            return failed + "the VM that used it has crashed, and a read-only connection cannot recover it. Open it for"
                    + " writing once";
        }
        return failed
                + peers.filter(vm -> claimNumber(vm) == holder)
                        .map(vm -> "VM " + vm.name())
                        .findFirst()
                        .orElse("another VM")
                + " has it open, and on a shared volume WAL mode works for one VM at a time. Use it from one VM, or set"
                + " 'PRAGMA journal_mode=DELETE'";
    }

    /** Keeps a program that retries, or a hostile guest, from displacing the other events of the host. */
    static final class Throttle {
        private static final long PERIOD_NS = TimeUnit.MINUTES.toNanos(5);
        private static final int MAX_PER_PERIOD = 5;

        private final Set<WalRefusal> admitted = new HashSet<>();
        private long sinceNs;

        boolean admits(WalRefusal refusal, long nowNs) {
            if (admitted.isEmpty() || nowNs - sinceNs >= PERIOD_NS) {
                admitted.clear();
                sinceNs = nowNs;
            }
            return admitted.size() < MAX_PER_PERIOD && admitted.add(refusal);
        }
    }
}
