package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.vm.spec.network.HttpRoute;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * The restart policy, placement constraints, HTTP routes and garbage collection policy of a VM. Changing them does not change the VM
 * itself, so this record is the place for a new field whose change needs no restart. Other new fields belong in {@link MachineOptions}.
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
 * @param startup the VM's place in its deployment; null if the file has no dependency, job, canary or surge
 * @param freshDisk true if a deploy resets the VM's disks when their image has changed, otherwise null
 * @param pruneReplicas true if a deploy stops the VMs that the entry's count no longer includes, otherwise null
 * @param minCopies 1 if the VM's replicated disks and volumes may continue on a single copy, otherwise null
 * @param recreate true if a deploy resets the VM's disks whenever it restarts the VM for a change, otherwise null. An existing VM
 *     gets it only with new disks, so in a VM's entry it also means that the disks are disposable
 * @param schedule when the VM runs as a job, or null
 * @param fromImage true for a written {@code restartFrom: image}, which lets a failover discard the VM's writes; otherwise null
 * @param localDisks true for a written {@code durability: local}, otherwise null
 * @param keepsDisk true for a written {@code freshDisk: false}, which lets the VM keep a disk of another image; otherwise null
 * @param updateConfig the settings with which a deploy changes the VMs of this entry, or null for those of the file
 * @param rollbackConfig the same for a rollback, or null
 * @param http the requests that the ingress passes to the VM
 */
public record RunPolicy(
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
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer idleTimeoutS,
        @JsonInclude(JsonInclude.Include.NON_NULL) Startup startup,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean freshDisk,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean pruneReplicas,
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer minCopies,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean recreate,
        @JsonInclude(JsonInclude.Include.NON_NULL) JobSchedule schedule,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean fromImage,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean localDisks,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean keepsDisk,
        @JsonInclude(JsonInclude.Include.NON_NULL) Update updateConfig,
        @JsonInclude(JsonInclude.Include.NON_NULL) Update rollbackConfig,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<HttpRoute> http) {
    /** The defaults: no restarts and no constraints. */
    public static final RunPolicy NONE = builder().build();

    /** Matches the key or the value of a host label. */
    public static final Pattern LABEL = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._/-]{0,62}");

    public static final int MOST_LABELS = 32;
    public static final String LABEL_RULE =
            "a label's key and value must each be 1 to 63 letters, digits, '.', '_', '/' or '-'";

    /** The fields that a container cannot use. */
    static final List<String> VM_ONLY = List.of("gc", "idleTimeout");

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
        /** Its replicated disks. Without those, its image, but only with {@link RunPolicy#fromImage}. */
        IMAGE,
        SNAPSHOT,
        /** No failover: the VM waits for its host to return. */
        HOST
    }

    public RunPolicy {
        require = new TreeMap<>(require);
        prefer = new TreeMap<>(prefer);
        http = http == null ? List.of() : List.copyOf(http);
    }

    /** Whether the VM has that role in its deployment. */
    public boolean has(Startup.Role role) {
        return startup != null && startup.role() == role;
    }

    /** Whether the VM runs to completion, in each deploy or on a schedule. */
    @JsonIgnore
    public boolean isJob() {
        return schedule != null || has(Startup.Role.JOB);
    }

    /** Whether the VM's entry has its own settings for updates or rollbacks. */
    public boolean controlsUpdates() {
        return updateConfig != null || rollbackConfig != null;
    }

    /** Whether the VM is started again at all, after it has exited or its host has died. */
    public boolean runsAgain() {
        return restart != Restart.NEVER || schedule != null;
    }

    /** Whether the user has chosen a {@code restartFrom} with which a failover may lose writes. */
    public boolean acceptsLoss() {
        return from == Origin.SNAPSHOT || fromImage != null;
    }

    /** Returns the garbage collection policy, or the default if none is set. */
    public GcPolicy gcPolicy() {
        return gc == null ? GcPolicy.OFF : gc;
    }

    /** Reads a VM's rules. Errors are recorded in the reader. */
    static RunPolicy read(FieldReader vm, boolean recreates, boolean replicatesDisks) {
        List<String> restart =
                List.of(vm.text("restart", "never", RESTART, "never, always, unless-stopped or on-failure[:N]")
                        .split(":", -1));
        Restart when = restart.get(0).equals("no") ? Restart.NEVER : Restart.valueOf(constant(restart.get(0)));
        Origin from = Origin.valueOf(constant(vm.text("restartFrom", "image", FROM, "image, snapshot or host")));
        if (vm.has("restartFrom") && when == Restart.NEVER && !vm.has("schedule")) {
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
        YamlNode node = vm.map("placement");
        FieldReader place = new FieldReader(
                vm.errors(), vm.path("placement"), node == null ? new YamlNode.MapNode(null, List.of()) : node);
        RunPolicy rules = builder()
                .restart(when)
                .tries(restart.size() == 1 ? 0 : Integer.parseInt(restart.get(1)))
                .from(from)
                .stays(stays)
                .priority(priority)
                .require(place.texts("require", MOST_LABELS, LABEL, LABEL, LABEL_RULE))
                .prefer(place.texts("prefer", MOST_LABELS, LABEL, LABEL, LABEL_RULE))
                .with(place.text("with", null, VmFields.NAME, "a VM name"))
                .apart(place.flag("apart", false))
                .gc(GcPolicy.read(vm))
                .idleTimeoutS(idleTimeoutS.isPresent() ? idleTimeoutS.getAsInt() : null)
                .freshDisk(vm.flag("freshDisk", false) ? true : null)
                .pruneReplicas(vm.flag("pruneReplicas", false) ? true : null)
                .minCopies(vm.wholeNumber("minCopies", 2, 1, 2) == 1 ? 1 : null)
                .recreate(vm.flag("recreate", recreates) ? true : null)
                .schedule(JobSchedule.read(vm))
                .fromImage((vm.has("restartFrom") && from == Origin.IMAGE) ? true : null)
                .localDisks((vm.has("durability") && !replicatesDisks) ? true : null)
                .keepsDisk((vm.has("freshDisk") && !vm.flag("freshDisk", false)) ? true : null)
                .updateConfig(Update.read(vm, Update.Field.OF_ENTRY))
                .rollbackConfig(Update.read(vm, Update.Field.OF_ROLLBACK))
                .build();
        place.finish();
        return rules;
    }

    /**
     * Returns the rules of a copy of this VM. The copy is not placed with or apart from the original's peers.
     *
     * @param own the rules in the request for the copy
     * @param keepsOwn whether the copy takes a field of a deployment file from {@code own}
     */
    public RunPolicy inheritedBy(RunPolicy own, Predicate<String> keepsOwn) {
        Function<String, RunPolicy> source = field -> keepsOwn.test(field) ? own : this;
        RunPolicy restarts = source.apply("restart");
        RunPolicy placement = source.apply("placement");
        return toBuilder()
                .restart(restarts.restart)
                .tries(restarts.tries)
                .from(restarts.from)
                .stays(source.apply("rebalance").stays)
                .priority(source.apply("priority").priority)
                .require(placement.require)
                .prefer(placement.prefer)
                .with(own.with)
                .apart(own.apart)
                .gc(source.apply("gc").gc)
                .idleTimeoutS(source.apply("idleTimeout").idleTimeoutS)
                .startup(own.startup)
                .freshDisk(own.freshDisk)
                .pruneReplicas(own.pruneReplicas)
                .recreate(own.recreate)
                .schedule(own.schedule)
                .fromImage(own.fromImage)
                .localDisks(source.apply("durability").localDisks)
                .keepsDisk(own.keepsDisk)
                .updateConfig(own.updateConfig)
                .rollbackConfig(own.rollbackConfig)
                .http(own.http)
                .minCopies(source.apply("minCopies").minCopies)
                .build();
    }

    private static String constant(String word) {
        return word.toUpperCase(Locale.ROOT).replace('-', '_');
    }

    /** Returns the restart policy as written in a deployment file. */
    public String restartWords() {
        return restart.name().toLowerCase(Locale.ROOT).replace('_', '-') + (tries == 0 ? "" : ":" + tries);
    }

    /** Returns a builder with the defaults. */
    public static Builder builder() {
        return new Builder();
    }

    /** Returns a builder with the values of this record. */
    public Builder toBuilder() {
        return builder()
                .restart(restart)
                .tries(tries)
                .from(from)
                .stays(stays)
                .priority(priority)
                .require(require)
                .prefer(prefer)
                .with(with)
                .apart(apart)
                .gc(gc)
                .idleTimeoutS(idleTimeoutS)
                .startup(startup)
                .freshDisk(freshDisk)
                .pruneReplicas(pruneReplicas)
                .minCopies(minCopies)
                .recreate(recreate)
                .schedule(schedule)
                .fromImage(fromImage)
                .localDisks(localDisks)
                .keepsDisk(keepsDisk)
                .updateConfig(updateConfig)
                .rollbackConfig(rollbackConfig)
                .http(http);
    }

    /** Creates and copies this record. */
    public static final class Builder {
        private Restart restart = Restart.NEVER;
        private int tries;
        private Origin from = Origin.IMAGE;
        private boolean stays;
        private int priority;
        private Map<String, String> require = Map.of();
        private Map<String, String> prefer = Map.of();
        private String with;
        private boolean apart;
        private GcPolicy gc;
        private Integer idleTimeoutS;
        private Startup startup;
        private Boolean freshDisk;
        private Boolean pruneReplicas;
        private Integer minCopies;
        private Boolean recreate;
        private JobSchedule schedule;
        private Boolean fromImage;
        private Boolean localDisks;
        private Boolean keepsDisk;
        private Update updateConfig;
        private Update rollbackConfig;
        private List<HttpRoute> http = List.of();

        private Builder() {}

        public Builder restart(Restart value) {
            restart = value;
            return this;
        }

        public Builder tries(int value) {
            tries = value;
            return this;
        }

        public Builder from(Origin value) {
            from = value;
            return this;
        }

        public Builder stays(boolean value) {
            stays = value;
            return this;
        }

        public Builder priority(int value) {
            priority = value;
            return this;
        }

        public Builder require(Map<String, String> value) {
            require = value;
            return this;
        }

        public Builder prefer(Map<String, String> value) {
            prefer = value;
            return this;
        }

        public Builder with(String value) {
            with = value;
            return this;
        }

        public Builder apart(boolean value) {
            apart = value;
            return this;
        }

        public Builder gc(GcPolicy value) {
            gc = value;
            return this;
        }

        public Builder idleTimeoutS(Integer value) {
            idleTimeoutS = value;
            return this;
        }

        public Builder startup(Startup value) {
            startup = value;
            return this;
        }

        public Builder pruneReplicas(Boolean value) {
            pruneReplicas = value;
            return this;
        }

        public Builder minCopies(Integer value) {
            minCopies = value;
            return this;
        }

        public Builder freshDisk(Boolean value) {
            freshDisk = value;
            return this;
        }

        public Builder recreate(Boolean value) {
            recreate = value;
            return this;
        }

        public Builder schedule(JobSchedule value) {
            schedule = value;
            return this;
        }

        public Builder fromImage(Boolean value) {
            fromImage = value;
            return this;
        }

        public Builder localDisks(Boolean value) {
            localDisks = value;
            return this;
        }

        public Builder keepsDisk(Boolean value) {
            keepsDisk = value;
            return this;
        }

        public Builder updateConfig(Update value) {
            updateConfig = value;
            return this;
        }

        public Builder rollbackConfig(Update value) {
            rollbackConfig = value;
            return this;
        }

        public Builder http(List<HttpRoute> value) {
            http = value;
            return this;
        }

        public RunPolicy build() {
            return new RunPolicy(
                    restart,
                    tries,
                    from,
                    stays,
                    priority,
                    require,
                    prefer,
                    with,
                    apart,
                    gc,
                    idleTimeoutS,
                    startup,
                    freshDisk,
                    pruneReplicas,
                    minCopies,
                    recreate,
                    schedule,
                    fromImage,
                    localDisks,
                    keepsDisk,
                    updateConfig,
                    rollbackConfig,
                    http);
        }
    }
}
