package dev.stardust.ops.compose;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Knows which services bind each path of the host, and so which paths can become volumes. */
final class BindUses {
    private static final Pattern SYSTEM = Pattern.compile(
            "/(var|tmp|home)?|/(etc|usr(?!/local/)|lib|lib64|bin|sbin|boot|run|var/run|var/log|var/lib/docker)(/.*)?");

    private record Use(boolean writes, boolean replicated) {}

    private final Translation translation;
    private final Map<Path, List<Use>> directories = new TreeMap<>();
    private final Set<Path> kept;

    BindUses(Translation translation) {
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
                    .forEach(mount ->
                            project.findings.attempt("services." + name + ".volumes", () -> add(service, mount)));
        }
    }

    private void add(Value service, Value mount) {
        if (mount.get("type").string().equals("bind") && !Files.isRegularFile(Path.of(mount.get("source").text))) {
            directories
                    .computeIfAbsent(Path.of(mount.get("source").text), key -> new ArrayList<>())
                    .add(new Use(
                            !mount.get("read_only").flag(false),
                            ServiceEntry.replicas(service).number(1) > 1));
        }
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
