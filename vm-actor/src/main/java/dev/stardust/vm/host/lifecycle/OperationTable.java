package dev.stardust.vm.host.lifecycle;

import java.time.Duration;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Decides which operations on one VM may overlap. Pure functions. */
public final class OperationTable {
    /** What an operation does about an earlier one that has not ended. */
    enum Rule {
        ALONGSIDE,
        WAITS,
        CANCELS,
        REFUSED
    }

    private static final Map<String, Rule> LETTERS =
            Map.of(".", Rule.ALONGSIDE, "W", Rule.WAITS, "C", Rule.CANCELS, "R", Rule.REFUSED);

    /** The row is the earlier operation, and the column the later one. The columns abbreviate the rows, in their order. */
    private static final String TABLE =
            """
            -           STA STO KIL REM RST RSO SNA STR CHA PAU SLE WAK DED OUT IN  ACC QUE BAL
            START       R   C   C   C   W   W   W   W   W   W   W   W   R   R   R   .   W   .
            STOP        W   .   .   .   W   W   W   W   W   W   W   W   R   R   R   .   W   .
            KILL        W   .   .   .   W   W   W   W   W   W   W   W   R   R   R   .   W   .
            REMOVE      R   .   .   .   R   R   R   R   R   R   R   R   R   R   R   .   .   .
            RESTART     W   C   C   C   W   W   W   W   W   W   W   W   R   R   R   .   W   .
            RESTORE     W   C   C   C   W   W   W   W   W   W   W   W   R   R   R   .   W   .
            SNAPSHOT    W   .   C   C   W   W   W   W   W   W   W   W   R   W   R   .   .   .
            STORE       .   .   .   .   .   W   W   W   W   W   W   .   R   .   R   .   .   .
            CHANGE      W   C   C   C   W   W   W   W   W   W   W   W   R   R   R   .   .   R
            PAUSE       W   C   C   C   W   W   W   W   W   W   W   W   R   W   R   W   W   W
            SLEEP       W   C   C   C   W   W   W   W   W   W   W   W   R   W   R   W   W   W
            WAKE        W   W   C   C   W   W   W   W   W   W   W   W   R   W   R   W   W   W
            DEDUP       C   .   C   C   C   C   C   C   C   .   C   C   R   C   R   .   .   .
            MIGRATE_OUT R   R   C   C   R   R   R   R   R   R   R   R   R   R   R   .   .   .
            MIGRATE_IN  R   R   R   R   R   R   R   R   R   R   R   R   R   R   R   .   .   .
            ACCESS      .   .   .   .   .   .   .   .   .   W   W   .   .   .   R   .   .   .
            QUERY       .   .   .   .   .   .   .   .   .   W   W   .   .   .   R   .   .   .
            BALLOON     .   .   .   .   .   .   .   .   .   W   W   .   .   .   R   .   .   .
            """;

    private static final Map<OperationKind, Map<OperationKind, Rule>> RULES = parse();

    /** Shorter than the time for which a migration's source waits for this actor. */
    private static final Duration MIGRATION_LIMIT = Duration.ofSeconds(12);
    /** Shorter than the timeouts of clients, so that they get the reason. */
    public static final Duration SHORT_LIMIT = Duration.ofSeconds(18);

    /** Shorter than the time for which the API waits for a start, a pause, a sleep or a wake. */
    private static final Duration ACTION_LIMIT = Duration.ofSeconds(50);

    private static final Duration LONG_LIMIT = Duration.ofMinutes(2);

    private OperationTable() {}

    private static Map<OperationKind, Map<OperationKind, Rule>> parse() {
        List<String[]> rows =
                TABLE.lines().skip(1).map(line -> line.split(" +")).toList();
        Map<OperationKind, Map<OperationKind, Rule>> rules = new EnumMap<>(OperationKind.class);
        for (String[] row : rows) {
            Map<OperationKind, Rule> cells = new EnumMap<>(OperationKind.class);
            for (int i = 0; i < rows.size(); i++) {
                cells.put(OperationKind.valueOf(rows.get(i)[0]), LETTERS.get(row[i + 1]));
            }
            rules.put(OperationKind.valueOf(row[0]), cells);
        }
        return rules;
    }

    static Rule rule(OperationKind first, OperationKind second) {
        return RULES.get(first).get(second);
    }

    /**
     * Returns whether {@code second} starts as soon as it has cancelled {@code first}. Otherwise it starts when {@code
     * first} has given up, which an operation does between two of its steps.
     */
    static boolean overtakes(OperationKind first, OperationKind second) {
        return second.stopsVm()
                && switch (first) {
                    case RESTART, RESTORE, SNAPSHOT, CHANGE, DEDUP -> true; // These fail when the machine is gone.
                    default -> false;
                };
    }

    /** Returns how long {@code second} waits for {@code first} before it is refused; empty for no limit. */
    static Optional<Duration> waitLimit(OperationKind first, OperationKind second) {
        if (second == OperationKind.MIGRATE_OUT) {
            return Optional.of(MIGRATION_LIMIT);
        }
        if (second.stopsVm() && first != OperationKind.MIGRATE_OUT) {
            return Optional.empty();
        }
        boolean restarts = second == OperationKind.RESTART || second == OperationKind.RESTORE;
        Duration transition = second == OperationKind.START ? ACTION_LIMIT : SHORT_LIMIT;
        return Optional.ofNullable(
                switch (first) {
                    case START -> restarts ? LONG_LIMIT : transition;
                    case STOP, KILL -> restarts ? null : transition;
                    case MIGRATE_OUT -> SHORT_LIMIT;
                    case SNAPSHOT, STORE ->
                        second == OperationKind.START || second.suspendsOrResumes() ? ACTION_LIMIT : LONG_LIMIT;
                    default -> null;
                });
    }
}
