package dev.stardust.ops.compose;

import dev.stardust.vm.spec.VolumeMount;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Names the volumes that replace bound paths. A name is all that links a volume to its path, and it outlives the deployment.
 *
 * @param deployment the prefix of the names in the cluster
 * @param project the project's directory
 */
record BoundVolumeNames(String deployment, Path project) {
    private static final int MAX_VOLUME = 63;

    /** The end of a long name is replaced by a hash of at most this length. */
    private static final int MAX_HASH = 7;

    /** The kind of path, its words, and the hash that an ambiguous path gets. */
    private static final Pattern NAME = Pattern.compile("(bind|host)\\.(.+?)(-[0-9a-f]{8})?");

    private static final int MAX_CANDIDATES = 1_024;

    /** The name lacks the prefix. It does not depend on where the project is checked out, unless the directory lies outside it. */
    String ofDirectory(Path root) {
        String path = root.startsWith(project) ? "/" + project.relativize(root) : root.toString();
        String name = VolumeMount.nameFor(root.startsWith(project) ? "bind" : "host", path);
        return Names.of(name, List.of(), Names.NOT_OF_VOLUMES, MAX_VOLUME - deployment.length() - 1);
    }

    /** The name differs from that of a directory at the same path, because the volumes have different layouts. */
    String ofFile(Path file) {
        return ofDirectory(file.resolve("file"));
    }

    String inCluster(String name) {
        return deployment + "-" + name;
    }

    /** Whether a volume of the cluster has replaced the path, a directory above it, or a path below it. */
    boolean overlaps(String volume, Path path) {
        for (Path above = path; above != null; above = above.getParent()) {
            if (inCluster(ofDirectory(above)).equals(volume)) {
                return true;
            }
        }
        boolean mayBeBelow = volume.startsWith(prefixBelow(path))
                || (project.startsWith(path) && volume.startsWith(prefixBelow(project)));
        return mayBeBelow && pathOf(volume).map(known -> known.startsWith(path)).orElse(true);
    }

    /**
     * Finds the path that has a volume's name, in which a dash stands for a slash or for itself. Empty if the name has lost a
     * part of the path, such as its end or a capital letter.
     */
    private Optional<Path> pathOf(String volume) {
        Matcher name = NAME.matcher(volume.substring(deployment.length() + 1));
        if (!name.matches() || volume.length() > MAX_VOLUME - MAX_HASH) {
            return Optional.empty();
        }
        List<String> paths = List.of("");
        for (String part : name.group(2).split("-", -1)) {
            paths = paths.stream()
                    .flatMap(path -> path.isEmpty() ? Stream.of(part) : Stream.of(path + "/" + part, path + "-" + part))
                    .limit(MAX_CANDIDATES)
                    .toList();
        }
        Path base = name.group(1).equals("bind") ? project : project.getRoot();
        return paths.stream()
                .map(base::resolve)
                .filter(path -> inCluster(ofDirectory(path)).equals(volume))
                .findFirst();
    }

    private String prefixBelow(Path directory) {
        String one = inCluster(ofDirectory(directory.resolve("a")));
        String other = inCluster(ofDirectory(directory.resolve("b")));
        int length = 0;
        while (length < MAX_VOLUME - MAX_HASH && one.charAt(length) == other.charAt(length)) {
            length++;
        }
        return one.substring(0, length);
    }
}
