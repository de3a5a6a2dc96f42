package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.regex.Pattern;

/**
 * The restart policy, placement constraints and garbage collection policy of a VM. Changing them does not change the VM
 * itself.
 *
 * @param tries the maximum number of restarts after consecutive failures; 0 for no limit
 * @param stays whether rebalancing skips the VM
 * @param priority after a host failure, VMs with a higher priority are placed first
 * @param require labels that the host must have
 * @param prefer labels that the host should have
 * @param with a VM whose host this VM should share, or null
 * @param apart whether VMs of the same group must be on different hosts
 * @param gc when the guest's garbage is collected, or null
 * @param idleTimeoutS after how many idle seconds the VM sleeps, or null
 */
public record Rules(
        Restart restart,
        int tries,
        Origin from,
        boolean stays,
        int priority,
        Map<String, String> require,
        Map<String, String> prefer,
        String with,
        boolean apart,
        GcPolicy gc,
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer idleTimeoutS) {
    /** The defaults: no restarts and no constraints. */
    public static final Rules NONE =
            new Rules(Restart.NEVER, 0, Origin.IMAGE, false, 0, Map.of(), Map.of(), null, false);

    /** Matches the key or the value of a host label. */
    public static final Pattern LABEL = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._/-]{0,62}");

    public static final int MOST_LABELS = 32;
    public static final String LABEL_RULE =
            "a label's key and value must each be 1 to 63 letters, digits, '.', '_', '/' or '-'";

    private static final Pattern RESTART =
            Pattern.compile("never|no|always|unless-stopped|on-failure(:[1-9][0-9]{0,3})?");
    private static final Pattern FROM = Pattern.compile("image|snapshot|host");
    private static final int HIGHEST_PRIORITY = 1_000;

    /** When a VM that has exited is restarted. */
    public enum Restart {
        NEVER,
        ON_FAILURE,
        UNLESS_STOPPED,
        /** Also restarts a VM that the user stopped, after its host reboots. */
        ALWAYS
    }

    /** What a VM restarts from on another host after its own host fails. */
    public enum Origin {
        IMAGE,
        SNAPSHOT,
        /** No failover: the VM waits for its host to return. */
        HOST
    }

    public Rules {
        require = new TreeMap<>(require);
        prefer = new TreeMap<>(prefer);
    }

    /** Creates rules without an idle timeout. */
    public Rules(
            Restart restart,
            int tries,
            Origin from,
            boolean stays,
            int priority,
            Map<String, String> require,
            Map<String, String> prefer,
            String with,
            boolean apart,
            GcPolicy gc) {
        this(restart, tries, from, stays, priority, require, prefer, with, apart, gc, null);
    }

    /** Creates rules without a garbage collection policy. */
    public Rules(
            Restart restart,
            int tries,
            Origin from,
            boolean stays,
            int priority,
            Map<String, String> require,
            Map<String, String> prefer,
            String with,
            boolean apart) {
        this(restart, tries, from, stays, priority, require, prefer, with, apart, null);
    }

    /** Returns the garbage collection policy, or the default if none is set. */
    public GcPolicy gcPolicy() {
        return gc == null ? GcPolicy.OFF : gc;
    }

    /** Reads a VM's rules. Errors are recorded in the reader. */
    static Rules read(FieldReader vm) {
        List<String> restart =
                List.of(vm.text("restart", "never", RESTART, "never, always, unless-stopped or on-failure[:N]")
                        .split(":", -1));
        Restart when = restart.get(0).equals("no") ? Restart.NEVER : Restart.valueOf(constant(restart.get(0)));
        Origin from = Origin.valueOf(constant(vm.text("restartFrom", "image", FROM, "image, snapshot or host")));
        if (vm.has("restartFrom") && when == Restart.NEVER) {
            vm.error("restartFrom", "needs a restart policy: add one, such as 'restart: always'");
        }
        if (from == Origin.SNAPSHOT && !vm.has("snapshots")) {
            vm.error(
                    "restartFrom",
                    "'snapshot' needs scheduled snapshots: add a schedule, such as 'snapshots: {every: 10m}'");
        }
        boolean stays = !vm.flag("rebalance", true);
        int priority = vm.wholeNumber("priority", 0, 0, HIGHEST_PRIORITY);
        OptionalInt idleTimeoutS =
                GcPolicy.seconds(vm, "idleTimeout", 1, GcPolicy.MAX_IDLE_S, "a duration from 1s to 24h");
        Node node = vm.map("placement");
        FieldReader place = new FieldReader(
                vm.errors(), vm.path("placement"), node == null ? new Node.MapNode(null, List.of()) : node);
        Rules rules = new Rules(
                when,
                restart.size() == 1 ? 0 : Integer.parseInt(restart.get(1)),
                from,
                stays,
                priority,
                place.texts("require", MOST_LABELS, LABEL, LABEL, LABEL_RULE),
                place.texts("prefer", MOST_LABELS, LABEL, LABEL, LABEL_RULE),
                place.text("with", null, VmFields.NAME, "a VM name"),
                place.flag("apart", false),
                GcPolicy.read(vm),
                idleTimeoutS.isPresent() ? idleTimeoutS.getAsInt() : null);
        place.finish();
        return rules;
    }

    private static String constant(String word) {
        return word.toUpperCase(Locale.ROOT).replace('-', '_');
    }

    /** Returns the restart policy as written in a deployment file. */
    public String restartWords() {
        return restart.name().toLowerCase(Locale.ROOT).replace('_', '-') + (tries == 0 ? "" : ":" + tries);
    }
}
