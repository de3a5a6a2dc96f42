package dev.stardust.ops.compose;

import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.text.EncodedText;
import dev.stardust.cluster.text.TextEncodingException;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.ops.resource.Volumes;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Translates and prepares a Compose project whose files came in a request. */
public final class UploadedProject {
    private static final int MAX_FILES = 2_000;
    private static final int MAX_PATH = 500;
    private static final int MAX_DEPTH = 16;

    /** Limits the text that is parsed. A file counts each time that a service names it. */
    private static final long MAX_TEXT_BYTES = 1 << 20;

    private static final int MAX_TEXT_FILES = 500;
    private static final long MAX_VALUE_BYTES = 8 << 20;

    private final Path root;
    private long textBytes;
    private int textFiles;

    private UploadedProject(Path root) {
        this.root = root;
    }

    /** Translates a project, and lists its needs for a client that provides them itself. Blocks. */
    public static Dashboard.Converted convert(Dashboard.Project project, Path temporary, DeployedState deployed)
            throws IOException {
        Translation translation = translate(project, null, temporary, deployed);
        Set<Dashboard.NeededImage> images = new LinkedHashSet<>();
        for (ServiceImage image : translation.images()) {
            lookUp(project.images(), image.reference()).ifPresent(image::rename);
            images.add(new Dashboard.NeededImage(
                    image.reference(), image.name(), !image.policy().equals("never")));
        }
        List<Dashboard.NeededValue> values = new ArrayList<>();
        for (StoredValue value : translation.values()) {
            lookUp(project.versions(), value.name()).ifPresent(value::storedAs);
            values.add(new Dashboard.NeededValue(value.name(), value.read(), value.directory()));
        }
        return new Dashboard.Converted(
                translation.text(),
                List.copyOf(images),
                values,
                List.copyOf(translation.externalVolumes()),
                notes(translation, List.of()));
    }

    /**
     * Prepares a result of {@link #translate} for a deploy. The dashboard applies exactly the plan that it has shown, so
     * images must be replaced now, before that plan. Blocks.
     */
    public static Dashboard.Prepared prepare(Translation translation, Preparation.Cluster cluster) throws IOException {
        if (!translation.copies.isEmpty()) {
            requireNoNewerVolume(translation, cluster);
        }
        Preparation.Result result = new Preparation(translation, Preparation.Mode.DEPLOY, cluster, null).run();
        return new Dashboard.Prepared(translation.text(), notes(translation, result.notes()), null);
    }

    private static void requireNoNewerVolume(Translation translation, Preparation.Cluster cluster) {
        Set<String> existing =
                Stream.of(cluster.volumes()).map(Volumes.Volume::name).collect(Collectors.toSet());
        translation.abandonedVolumes(existing).forEach((volume, path) -> {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "the uploaded ./" + translation.project.directory.relativize(path) + " may be outdated: volume "
                            + volume
                            + " has the files that the services wrote, and the project no longer mounts it. Restore the earlier mount, or remove the volume");
        });
    }

    private static List<String> notes(Translation translation, List<String> ofCluster) {
        return Stream.of(translation.warnings(), translation.limits(), ofCluster)
                .flatMap(List::stream)
                .toList();
    }

    /**
     * Blocks. The files exist below {@code temporary} only during the call.
     *
     * @param name replaces the project's name; may be null
     */
    public static Translation translate(Dashboard.Project project, String name, Path temporary, DeployedState deployed)
            throws IOException {
        if (project.files().size() > MAX_FILES) {
            throw usage("a project can have at most " + MAX_FILES + " files: use 'stardust deploy' for this project");
        }
        try (TemporaryDirectory work = TemporaryDirectory.in(Files.createDirectories(temporary), "compose-")) {
            Path root = below(work.path().toAbsolutePath().normalize(), project.directory());
            for (Dashboard.ProjectFile file : project.files()) {
                write(root, file);
            }
            List<Path> files = project.compose().isEmpty()
                    ? DefaultFiles.in(root)
                    : project.compose().stream().map(file -> below(root, file)).toList();
            if (files.isEmpty()) {
                throw usage(
                        "this directory has no compose.yaml or docker-compose.yml: choose the project's own directory");
            }
            Translation translation = Translation.of(
                    new ComposeOptions(
                            files.stream().map(root::relativize).toList(),
                            root,
                            Map.of(),
                            List.of(),
                            List.of(),
                            name,
                            project.container(),
                            new UploadedProject(root)::read,
                            true),
                    deployed);
            requireNoWorkstation(translation, root);
            loadValues(translation);
            return translation;
        }
    }

    private static Path below(Path directory, String path) {
        if (path == null
                || path.length() > MAX_PATH
                || path.split("/", -1).length > MAX_DEPTH
                || ("/" + path + "/").matches("(?s).*(/\\.{0,2}/|\\p{Cntrl}).*")) {
            throw usage("each path of a project must be relative, without '.' or '..', and have at most " + MAX_DEPTH
                    + " parts and " + MAX_PATH + " characters");
        }
        return directory.resolve(path);
    }

    /** The modes reach the guests, so they must not depend on the node's umask. */
    private static void write(Path root, Dashboard.ProjectFile file) throws IOException {
        if (file == null || file.data() == null) {
            throw usage("each file of a project needs a path and data");
        }
        Path path = below(root, file.path());
        try {
            Files.createDirectories(path.getParent());
            Files.write(path, file.data(), StandardOpenOption.CREATE_NEW);
        } catch (FileSystemException e) {
            throw usage("cannot store the project's file " + file.path() + ": its name is too long, or is used twice");
        }
        Files.setPosixFilePermissions(
                path, PosixFilePermissions.fromString(file.executable() ? "rwxr-xr-x" : "rw-r--r--"));
        for (Path parent = path.getParent(); parent.startsWith(root); parent = parent.getParent()) {
            Files.setPosixFilePermissions(parent, PosixFilePermissions.fromString("rwxr-xr-x"));
        }
    }

    private String read(Path file) {
        Path shown = root.relativize(root.resolve(file).normalize());
        try {
            if (shown.startsWith("..")) {
                throw new NoSuchFileException(shown.toString());
            }
            textBytes += Files.size(root.resolve(shown));
            if (textBytes > MAX_TEXT_BYTES || ++textFiles > MAX_TEXT_FILES) {
                throw usage("the project's Compose files and files of variables exceed " + (MAX_TEXT_BYTES >> 20)
                        + " MiB or " + MAX_TEXT_FILES + " uses: use 'stardust deploy' for this project");
            }
            return EncodedText.decode(shown.toString(), Files.readAllBytes(root.resolve(shown)));
        } catch (TextEncodingException e) {
            throw usage(e.getMessage());
        } catch (IOException e) {
            throw usage("the project has no file " + shown + ": choose the whole directory of the project");
        }
    }

    private static void requireNoWorkstation(Translation translation, Path root) {
        translation.hostPaths().stream().findFirst().ifPresent(path -> {
            throw usage(
                    "a service writes to " + (Files.isRegularFile(path) ? "the file ./" : "the directory ./")
                            + root.relativize(path)
                            + ", which would have to be on a host: add ':ro', use a volume, or run 'stardust deploy' on that host");
        });
        for (ServiceImage image : translation.images()) {
            if (image.build() != null) {
                throw usage("the image of service " + image.service()
                        + " must be built: use 'stardust deploy' for this project");
            }
        }
    }

    private static void loadValues(Translation translation) throws IOException {
        long bytes = 0;
        for (StoredValue value : translation.values()) {
            bytes += value.load();
            if (bytes > MAX_VALUE_BYTES) {
                throw usage("the services mount more than " + (MAX_VALUE_BYTES >> 20)
                        + " MiB of files: use 'stardust deploy' for this project");
            }
        }
    }

    private static Optional<String> lookUp(Map<String, String> map, String key) {
        return Optional.ofNullable(map).map(known -> known.get(key));
    }

    private static ClusterException usage(String message) {
        return new ClusterException(ErrorCode.USAGE, message);
    }
}
