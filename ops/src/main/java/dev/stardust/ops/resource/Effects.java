package dev.stardust.ops.resource;

import java.util.ArrayList;
import java.util.Collection;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/** What a request would delete, interrupt and keep: the response to a dry run of one of {@link #OPERATIONS}. Deletions come first. */
public record Effects(@Needed List<Effect> effects) {
    /** The operations that can delete data or interrupt a guest, and that respond to {@code ?dry-run=true} with their effects. */
    public static final Set<Operation<?, ?>> OPERATIONS = Set.of(
            Clusters.RESET_KEY,
            Deployments.APPLY,
            Deployments.PROMOTE,
            Deployments.REMOVE,
            Deployments.ROLL_BACK,
            Deployments.SCALE,
            Deployments.STOP,
            DeploymentSnapshots.REMOVE,
            DeploymentSnapshots.RESTORE,
            Images.REMOVE,
            Ingress.DISABLE,
            Ingress.REMOVE_CERTIFICATE,
            Networks.REMOVE,
            Nodes.DRAIN,
            Nodes.REMOVE,
            Secrets.REMOVE,
            Secrets.SET,
            Snapshots.REMOVE,
            Snapshots.RESTORE,
            Tokens.REVOKE,
            Vms.GRACEFUL_STOP,
            Vms.MIGRATE,
            Vms.REMOVE,
            Vms.SHUT_DOWN,
            Vms.STOP,
            Volumes.REMOVE,
            Volumes.RESET);

    /** Returns the guards for the dry run of an operation. A dry run is neither audited nor a job. */
    public static <Q> Operation<Q, Effects> dryRunOf(Operation<Q, ?> operation) {
        return new Operation<>(
                operation.method(),
                operation.path(),
                operation.request(),
                Effects.class,
                false,
                operation.summary(),
                operation.parameters(),
                false,
                operation.needsQuorum(),
                operation.gcHold(),
                operation.role());
    }

    /** What happens to an object, from the most to the least harmful. */
    public enum Action {
        DELETES,
        REPLACES,
        STOPS,
        RESTARTS,
        CHANGES,
        STARTS,
        KEEPS
    }

    /**
     * One effect on one or more objects.
     *
     * @param what the objects, as a phrase that follows {@code action}; it abbreviates a long list
     * @param names the names of all these objects
     */
    public record Effect(
            @Needed @OneOf(constants = Action.class) String action, @Needed String what, @Needed List<String> names) {}

    /** Collects effects, and joins those that differ only in their object. */
    public static final class Builder {
        private static final int MAX_SHOWN_NAMES = 8;

        private final Map<Action, Map<String, Set<String>>> all = new EnumMap<>(Action.class);

        /** Adds an effect. Its phrase has {@code {}} in place of the names, and {@code (s)} where several objects need a plural. */
        public Builder add(Action action, String phrase, String name) {
            all.computeIfAbsent(action, key -> new LinkedHashMap<>())
                    .computeIfAbsent(phrase, key -> new LinkedHashSet<>())
                    .add(name);
            return this;
        }

        public Builder addAll(Action action, String phrase, Collection<String> names) {
            names.forEach(name -> add(action, phrase, name));
            return this;
        }

        public Effects build() {
            List<Effect> effects = new ArrayList<>();
            all.forEach((action, phrases) -> phrases.forEach((phrase, names) -> effects.add(new Effect(
                    action.name().toLowerCase(Locale.ROOT),
                    phrase.replace("(s)", names.size() > 1 ? "s" : "").replace("{}", listed(names)),
                    List.copyOf(names)))));
            return new Effects(effects);
        }

        private static String listed(Set<String> names) {
            int hidden = names.size() - MAX_SHOWN_NAMES;
            return names.stream().limit(MAX_SHOWN_NAMES).collect(Collectors.joining(", "))
                    + (hidden > 0 ? " and " + hidden + " more" : "");
        }
    }
}
