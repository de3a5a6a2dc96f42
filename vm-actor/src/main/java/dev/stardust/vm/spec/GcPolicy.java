package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonIgnore;
import dev.stardust.cluster.text.Durations;
import java.util.List;
import java.util.OptionalInt;
import java.util.regex.Pattern;

/**
 * When a guest's garbage is collected automatically.
 *
 * @param idleS how long the guest must be idle before a collection; 0 for never
 * @param before the operations that start with a collection: {@link #SNAPSHOT}, {@link #PACK} or {@link #MIGRATION}
 * @param timeoutS the time limit of each collection
 */
public record GcPolicy(int idleS, List<String> before, int timeoutS) {
    public static final String SNAPSHOT = "snapshot";
    public static final String PACK = "pack";
    public static final String MIGRATION = "migration";
    public static final int MAX_TIMEOUT_S = 600;

    private static final List<String> OPERATIONS = List.of(SNAPSHOT, PACK, MIGRATION);

    /** The default: no automatic collections. */
    public static final GcPolicy OFF = new GcPolicy(0, List.of(), 30);

    private static final int MIN_IDLE_S = 10;
    static final int MAX_IDLE_S = 24 * 3600;
    private static final Pattern OPERATION = Pattern.compile(String.join("|", OPERATIONS));

    public GcPolicy {
        before = OPERATIONS.stream().filter(before::contains).toList();
    }

    /** Whether a deployment file could have set this policy. */
    @JsonIgnore
    public boolean isValid() {
        return (idleS == 0 || (idleS >= MIN_IDLE_S && idleS <= MAX_IDLE_S))
                && timeoutS >= 1
                && timeoutS <= MAX_TIMEOUT_S;
    }

    /** Reads a VM's policy, or returns null if it has none. Errors are recorded in the reader. */
    static GcPolicy read(FieldReader vm) {
        YamlNode node = vm.map("gc");
        if (node == null) {
            return null;
        }
        FieldReader in = new FieldReader(vm.errors(), vm.path("gc"), node);
        GcPolicy policy = new GcPolicy(
                seconds(in, "idle", MIN_IDLE_S, MAX_IDLE_S, "a duration from 10s to 24h")
                        .orElse(OFF.idleS),
                in.texts("before", OPERATIONS.size(), OPERATION, "snapshot, pack or migration"),
                seconds(in, "timeout", 1, MAX_TIMEOUT_S, "a duration from 1s to 10m")
                        .orElse(OFF.timeoutS));
        in.finish();
        return policy;
    }

    static OptionalInt seconds(FieldReader in, String field, int min, int max, String rule) {
        String text = in.text(field, null, Durations.PATTERN, rule);
        if (text == null) {
            return OptionalInt.empty();
        }
        int seconds = Durations.seconds(text).orElseThrow();
        if (seconds < min || seconds > max) {
            in.error(field, "expected " + rule + ", got '" + text + "'");
            return OptionalInt.empty();
        }
        return OptionalInt.of(seconds);
    }
}
