package dev.stardust.ops.compose;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Knows which services mount each volume and each bound directory, and so which of them must be shared. */
final class StorageUses {
    /** Marks a mount that {@code volumes_from} has copied, with the service that it belongs to. */
    static final String OWNER = "x-stardust-owner";

    private static final Pattern SYSTEM = Pattern.compile(
            "/(var|tmp|home)?|/(etc|usr(?!/local/)|lib|lib64|bin|sbin|boot|run|var/run|var/log|var/lib/docker)(/.*)?");

    private record Use(String service, Value mount, boolean writes, boolean replicated) {}

    private final Translation translation;
    private final Map<String, List<Use>> volumes = new HashMap<>();
    private final Map<Path, List<Use>> directories = new TreeMap<>();
    private final Set<Path> kept;

    StorageUses(Translation translation) {
        this.translation = translation;
        Project project = translation.project;
        kept = translation.binds.kept().stream()
                .map(path -> project.directory.resolve(path).normalize())
                .collect(Collectors.toSet());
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
                                    ServiceEntry.replicas(service).number(1) > 1))));
        }
    }

    private void add(Use use) {
        String type = use.mount.get("type").string();
        if (type.equals("volume")) {
            volumes.computeIfAbsent(keyOf(use.service, use.mount), key -> new ArrayList<>())
                    .add(use);
        } else if (type.equals("bind") && !Files.isRegularFile(Path.of(use.mount.get("source").text))) {
            directories
                    .computeIfAbsent(Path.of(use.mount.get("source").text), key -> new ArrayList<>())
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

    /** Returns why a volume cannot be a disk of one VM, or empty if it can. */
    Optional<String> whyShared(String service, Value mount, boolean external) {
        List<Use> uses = volumes.getOrDefault(keyOf(service, mount), List.of());
        List<String> services = uses.stream().map(Use::service).distinct().toList();
        if (services.size() > 1 && uses.stream().anyMatch(Use::writes)) {
            return Optional.of(services.get(0) + " and " + services.get(1) + " share it");
        }
        if (services.size() < uses.size()
                || uses.stream()
                        .anyMatch(use -> !use.mount.get("volume").get("subpath").isEmpty())) {
            return Optional.of("it is mounted in part, or twice in one service");
        }
        return external && uses.stream().anyMatch(use -> use.writes && use.replicated)
                ? Optional.of("the replicas of " + service + " share it")
                : Optional.empty();
    }

    Set<Path> unknownKept() {
        return kept.stream()
                .filter(path -> !directories.containsKey(path))
                .collect(Collectors.toCollection(TreeSet::new));
    }

    private Stream<Path> written() {
        return directories.keySet().stream()
                .filter(path -> directories.get(path).stream().anyMatch(Use::writes));
    }

    /** Returns the outermost directory that a service writes and that holds the path. */
    Optional<Path> writtenAround(Path path) {
        return written().filter(path::startsWith).min(Comparator.comparingInt(Path::getNameCount));
    }

    /** Returns the outermost directories below the path that a service writes. */
    List<Path> writtenBelow(Path path) {
        return written()
                .filter(other -> other.startsWith(path)
                        && writtenAround(other).orElseThrow().equals(other))
                .toList();
    }

    /** Whether {@code --binds volumes} would turn a directory and those in it into a volume. */
    boolean canBecomeVolume(Path root) {
        return !isOfSystem(root) && !(translation.container && needsServer(root));
    }

    /** Whether a path belongs to the host's operating system. */
    boolean isOfSystem(Path path) {
        return !path.startsWith(translation.project.directory)
                && SYSTEM.matcher(path.toString()).matches();
    }

    boolean becomesVolume(Path root) {
        return translation.binds.volumes()
                && canBecomeVolume(root)
                && kept.stream().noneMatch(path -> path.startsWith(root));
    }

    /** Only a directory with a single writable mount can be a disk of its VM. */
    boolean needsServer(Path root) {
        List<Use> uses = directories.keySet().stream()
                .filter(path -> path.startsWith(root)
                        || (root.startsWith(path) && writtenAround(root).isPresent()))
                .flatMap(path -> directories.get(path).stream())
                .toList();
        return uses.size() != 1 || !uses.get(0).writes || uses.get(0).replicated;
    }
}
