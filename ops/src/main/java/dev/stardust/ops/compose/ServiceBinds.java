package dev.stardust.ops.compose;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.tools.copy.DirectoryValue;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Translates bind mounts into copies, mounts of the host or volumes. */
final class ServiceBinds {
    static final String EXTENSION = "x-stardust";

    /** The volume that keeps a file is mounted below this directory. */
    private static final String KEPT_FILES = "/.bound-files/";

    private static final int KEPT_DIGITS = 8;

    /** A path of the host that a VM mounts. */
    private record Bind(Value vm, Value mount, Path source, String target, boolean readOnly, boolean locks) {
        /** Returns the read-only mount of the source, or of a path below it. */
        Bind reading(Path part) {
            return new Bind(
                    vm, mount, part, part.equals(source) ? target : target + "/" + source.relativize(part), true, true);
        }
    }

    private final Translation translation;
    private final Project project;
    private final BindUses uses;
    private final ServiceFiles files;

    ServiceBinds(Translation translation, ServiceFiles files) {
        this.translation = translation;
        uses = new BindUses(translation);
        this.files = files;
        project = translation.project;
        uses.unknownKept()
                .forEach(path -> project.findings.warn(
                        project.root.at, "--keep-bind", "has no effect: no service binds " + project.shown(path)));
    }

    void add(Value vm, String service, Value mount, boolean readOnly) {
        Path source = Path.of(mount.get("source").text);
        Optional<Path> written = BindUses.isTimeZone(source) ? Optional.empty() : uses.writtenAround(source);
        boolean creates = mount.get("bind").get("create_host_path").flag(false);
        mount.get(EXTENSION).map().keySet().stream()
                .filter(key -> !key.equals("locks"))
                .forEach(key -> project.findings.refuse(
                        mount.at,
                        "services." + service + ".volumes",
                        EXTENSION + " of a bind mount has only 'locks', not '" + key + "'"));
        Bind bind = new Bind(
                vm,
                mount,
                source,
                mount.get("target").text,
                readOnly,
                mount.get(EXTENSION).get("locks").flag(true));
        requireUsable(
                mount, source, creates || (written.isPresent() && (readOnly || uses.becomesVolume(written.get()))));
        try {
            if (written.isPresent()) {
                addWritten(bind, written.get());
            } else {
                addUnwritten(service, bind.reading(source));
            }
        } catch (IOException e) {
            throw mount.error("cannot read " + project.shown(source) + ": check the permissions of " + e.getMessage());
        }
    }

    private void requireUsable(Value mount, Path source, boolean isCreated) {
        if (source.toString().matches(".*/(docker|podman|containerd)\\.sock")) {
            throw mount.error(
                    "this cannot work in Stardust: there is no Docker socket. Remove the mount, and configure the service with the names of the others, or use Stardust's API");
        }
        if (source.toString().matches("/(proc|sys|dev)(/.*)?")
                || (Files.exists(source) && !Files.isRegularFile(source) && !Files.isDirectory(source))) {
            throw mount.error(
                    "this cannot work in Stardust: a service cannot use the host's sockets, devices or kernel files. Remove the mount, or run the program on the host");
        }
        if (!Files.exists(source) && !isCreated) {
            throw mount.error(project.shown(source) + " does not exist: create it, or correct the path");
        }
    }

    /** A copy would not show what other services write below it. Their volumes are mounted over it, and host paths rule it out. */
    private void addUnwritten(String service, Bind bind) throws IOException {
        Path source = bind.source;
        List<Path> inner = uses.writtenBelow(source);
        boolean copies = uses.mayBeCopied(source) && inner.stream().allMatch(uses::becomesVolume);
        if (Files.notExists(source) && inner.isEmpty() && uses.isOfSystem(source)) {
            // Such a path is usually a file, such as /etc/timezone, which a directory cannot cover.
            warn(
                    service,
                    bind.mount,
                    project.shown(source) + " does not exist, so it is not mounted. Create it, or correct the path");
        } else if (copies && Files.notExists(source)) {
            warn(
                    service,
                    bind.mount,
                    project.shown(source)
                            + " does not exist, so the service gets an empty directory. Create it, or correct the path");
            bind.vm.get("files").items.add(files.emptyDirectory(bind.mount, source));
        } else if (copies && DirectoryValue.fits(source)) {
            bind.vm.get("files").items.add(files.copy(bind.vm, bind.mount, source, bind.target));
        } else {
            addHostPath(bind);
        }
        for (Path path : inner) {
            if (uses.becomesVolume(path)) {
                addWritten(bind.reading(path), path);
                if (translation.hostPaths.contains(source) && Files.notExists(path)) {
                    translation.hostPaths.add(path); // The guest cannot create this mount point.
                }
            }
        }
    }

    /** @param root the path that is or holds the source, and that may become a volume */
    private void addWritten(Bind bind, Path root) throws IOException {
        boolean isFile = Files.isRegularFile(root);
        String name = isFile ? translation.volumeNames.ofFile(root) : volumeOf(root);
        if (uses.canBecomeVolume(root)) {
            translation.boundVolumes.put(
                    translation.volumeNames.inCluster(name),
                    new Translation.BoundVolume(root, uses.becomesVolume(root)));
        }
        if (!uses.becomesVolume(root)) {
            addHostPath(bind);
            return;
        }
        String path = isFile ? KEPT_FILES + Sha256.of(bind.target).substring(0, KEPT_DIGITS) : bind.target;
        bind.vm
                .get("volumes")
                .items
                .add(bind.mount
                        .newMap()
                        .put("name", name)
                        .put("path", path)
                        .put("readOnly", (bind.readOnly && !isFile) ? true : null)
                        .put("durability", "replicated")
                        .put("shared", uses.needsServer(root) ? true : null)
                        .put(
                                "subpath",
                                bind.source.equals(root)
                                        ? null
                                        : root.relativize(bind.source).toString()));
        if (isFile) {
            bind.vm
                    .get("files")
                    .items
                    .add(files.copy(bind.vm, bind.mount, root, bind.target)
                            .put("keptIn", path)
                            .put("readOnly", bind.readOnly ? true : null));
        }
    }

    /** The name of a first replica's volume is also that of a subdirectory {@code 1}. */
    private String volumeOf(Path directory) {
        String name = translation.volumeNames.ofDirectory(directory);
        return uses.becomesVolume(directory)
                        && Files.notExists(directory.resolve("1"))
                        && translation.deployed.isInFirstReplica(translation.volumeNames.inCluster(name))
                ? name + "-1"
                : name;
    }

    private void addHostPath(Bind bind) {
        translation.hostPaths.add(bind.source);
        bind.vm
                .get("volumes")
                .items
                .add(bind.mount
                        .newMap()
                        .put("folder", bind.source.toString())
                        .put("path", bind.target)
                        .put("type", Files.isRegularFile(bind.source) ? "file" : null)
                        .put("readOnly", bind.readOnly ? true : null)
                        .put("locks", (bind.locks || bind.readOnly) ? null : false));
    }

    private void warn(String service, Value mount, String text) {
        project.findings.warn(mount.at, "services." + service + ".volumes", text);
    }
}
