package dev.stardust.ops.compose;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Knows which services mount each volume, and so which of them must be shared. */
final class StorageUses {
    /** Marks a mount that {@code volumes_from} has copied, with the service that it belongs to. */
    static final String OWNER = "x-stardust-owner";

    private record Use(String service, Value mount, boolean writes, boolean replicated) implements Turns.Use {}

    private final Map<String, List<Use>> volumes = new HashMap<>();

    private final Turns turns;

    StorageUses(Translation translation) {
        turns = translation.turns;
        Project project = translation.project;
        for (String name : translation.entries.keySet()) {
            Value service = project.services().get(name);
            service.get("volumes")
                    .map()
                    .values()
                    .forEach(mount -> project.findings.attempt(
                            "services." + name + ".volumes",
                            () -> add(new Use(
                                    name,
                                    mount,
                                    !mount.get("read_only").flag(false),
                                    ServiceEntry.isReplicated(service)))));
        }
    }

    private void add(Use use) {
        String type = use.mount.get("type").string();
        if (type.equals("volume")) {
            volumes.computeIfAbsent(keyOf(use.service, use.mount), key -> new ArrayList<>())
                    .add(use);
        }
    }

    static String ownerOf(String service, Value mount) {
        return mount.get(OWNER).string(service);
    }

    private static String keyOf(String service, Value mount) {
        String source = mount.get("source").string("");
        return source.isEmpty() ? ownerOf(service, mount) + ":" + mount.get("target").text : source;
    }

    private List<Use> usesOf(String service, Value mount) {
        return volumes.getOrDefault(keyOf(service, mount), List.of());
    }

    /** Returns why a volume cannot be a disk of one VM at a time, or empty if it can. Ignores the replicas of a single service. */
    Optional<String> whyShared(String service, Value mount) {
        List<Use> uses = usesOf(service, mount);
        List<String> services = uses.stream().map(Use::service).distinct().toList();
        if (services.size() > 1 && uses.stream().anyMatch(Use::writes) && !turns.arePossible(uses)) {
            return Optional.of(services.get(0) + " and " + services.get(1) + " share it");
        }
        return services.size() < uses.size()
                        || uses.stream()
                                .anyMatch(use ->
                                        !use.mount.get("volume").get("subpath").isEmpty())
                ? Optional.of("it is mounted in part, or twice in one service")
                : Optional.empty();
    }

    /** Whether several replicas of a service write to a named volume. In Docker, each replica has its own anonymous volumes. */
    boolean isWrittenByReplicas(String service, Value mount) {
        return !mount.get("source").string("").isEmpty()
                && usesOf(service, mount).stream().anyMatch(use -> use.writes && use.replicated);
    }

    /** Whether a job writes to the volume before another service that mounts it starts. */
    boolean isPreparedByJob(String service, Value mount) {
        return turns.haveWritingJob(usesOf(service, mount));
    }
}
