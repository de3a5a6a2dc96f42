package dev.stardust.ops.compose;

import dev.stardust.ops.tools.copy.DirectoryValue;
import java.io.IOException;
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

    private static final Pattern TIME_ZONE = Pattern.compile("/etc/(localtime|timezone|TZ)|/usr/share/zoneinfo(/.*)?");

    private record Use(String service, boolean writes, boolean replicated) implements Turns.Use {}

    private final Translation translation;
    private final Map<Path, List<Use>> paths = new TreeMap<>();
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
                            project.findings.attempt("services." + name + ".volumes", () -> add(name, service, mount)));
        }
    }

    private void add(String name, Value service, Value mount) {
        if (mount.get("type").string().equals("bind") && !isTimeZone(Path.of(mount.get("source").text))) {
            paths.computeIfAbsent(Path.of(mount.get("source").text), key -> new ArrayList<>())
                    .add(new Use(name, !mount.get("read_only").flag(false), ServiceEntry.isReplicated(service)));
        }
    }

    Set<Path> unknownKept() {
        return kept.stream().filter(path -> !paths.containsKey(path)).collect(Collectors.toCollection(TreeSet::new));
    }

    private Stream<Path> written() {
        return paths.keySet().stream().filter(path -> paths.get(path).stream().anyMatch(Use::writes));
    }

    /** Returns the outermost path that a service writes and that is or holds this one. */
    Optional<Path> writtenAround(Path path) {
        return written().filter(path::startsWith).min(Comparator.comparingInt(Path::getNameCount));
    }

    /** Returns the outermost paths below this one that a service writes. */
    List<Path> writtenBelow(Path path) {
        return written()
                .filter(other -> other.startsWith(path)
                        && writtenAround(other).orElseThrow().equals(other))
                .toList();
    }

    /** Whether {@code --binds volumes} would turn a file, or a directory and those in it, into a volume. */
    boolean canBecomeVolume(Path root) {
        return !isOfSystem(root)
                && !(translation.container && needsServer(root))
                && !(Files.isRegularFile(root) && root.toFile().length() > DirectoryValue.MAX_BYTES);
    }

    /** Many Compose files bind these, often without {@code :ro}. A read-only copy serves them, and pins no service. */
    static boolean isTimeZone(Path path) {
        return TIME_ZONE.matcher(path.toString()).matches();
    }

    /** Whether a read-only mount may get a copy. Other programs change the paths outside the project, also behind its links. */
    boolean mayBeCopied(Path path) throws IOException {
        Path project = translation.project.directory;
        return isTimeZone(path)
                || (path.startsWith(project)
                        && (Files.notExists(path) || path.toRealPath().startsWith(project.toRealPath())));
    }

    /** Whether a path belongs to the host's operating system. */
    boolean isOfSystem(Path path) {
        return !path.startsWith(translation.project.directory)
                && SYSTEM.matcher(path.toString()).matches();
    }

    /** No host has the files of an uploaded project, so a volume must keep the writes to them. */
    boolean becomesVolume(Path root) {
        return (translation.binds.volumes() || (translation.uploaded && Files.isRegularFile(root)))
                && canBecomeVolume(root)
                && kept.stream().noneMatch(path -> path.startsWith(root));
    }

    /** A path can be an ordinary volume if it has a single writable mount, or if a job prepares it for other services. */
    boolean needsServer(Path root) {
        List<Use> uses = paths.keySet().stream()
                .filter(path -> path.startsWith(root)
                        || (root.startsWith(path) && writtenAround(root).isPresent()))
                .flatMap(path -> paths.get(path).stream())
                .toList();
        if (uses.size() == 1) {
            return !uses.get(0).writes || uses.get(0).replicated;
        }
        Turns turns = translation.turns;
        return !uses.equals(paths.get(root))
                || Files.isRegularFile(root)
                || uses.stream().map(Use::service).distinct().count() < uses.size()
                || !turns.haveWritingJob(uses)
                || !turns.arePossible(uses);
    }
}
