package dev.stardust.ops.compose;

import dev.stardust.ops.copy.DirectoryValue;
import dev.stardust.vm.spec.VolumeMount;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Translates bind mounts into copies, host directories or volumes. */
final class ServiceBinds {
    private static final int MAX_VOLUME = 63;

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
                        project.root.at,
                        "--keep-bind",
                        "has no effect: no service binds the directory " + project.shown(path)));
    }

    void add(Value vm, String service, Value mount, boolean readOnly) {
        Path source = Path.of(mount.get("source").text);
        String target = mount.get("target").text;
        Optional<Path> written = uses.writtenAround(source);
        boolean creates = mount.get("bind").get("create_host_path").flag(false);
        requireUsable(
                mount, source, creates || (written.isPresent() && (readOnly || uses.becomesVolume(written.get()))));
        try {
            if (Files.isRegularFile(source)) {
                written.ifPresent(directory -> warn(
                        service,
                        mount,
                        project.shown(source) + " is copied, so this service does not see what others write to it in "
                                + project.shown(directory) + ". Bind that directory instead"));
                vm.get("files").items.add(files.copy(vm, service, mount, source, readOnly));
            } else if (written.isPresent()) {
                addDirectory(vm, mount, written.get(), source, target, readOnly);
            } else {
                addUnwritten(vm, service, mount, source);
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

    /** A copy would not show what other services write to the directories below it, so those are mounted over it. */
    private void addUnwritten(Value vm, String service, Value mount, Path source) throws IOException {
        String target = mount.get("target").text;
        List<Path> inner = uses.writtenBelow(source);
        if (!inner.stream().allMatch(uses::becomesVolume)) {
            addHostDirectory(vm, mount, source, target, true);
            return;
        }
        if (Files.notExists(source)) {
            addMissing(vm, service, mount, source);
        } else if (DirectoryValue.fits(source)) {
            vm.get("files").items.add(files.copy(vm, service, mount, source, true));
        } else {
            warn(
                    service,
                    mount,
                    project.shown(source) + " exceeds " + DirectoryValue.LIMITS + ", or has special files, so it is "
                            + (uses.becomesVolume(source)
                                    ? "copied only once, into a volume"
                                    : "not copied into the cluster"));
            addDirectory(vm, mount, source, source, target, true);
        }
        inner.forEach(directory ->
                addDirectory(vm, mount, directory, directory, target + "/" + source.relativize(directory), true));
    }

    /** Docker creates an empty directory. A missing system path is usually a file, such as /etc/timezone, which a directory cannot cover. */
    private void addMissing(Value vm, String service, Value mount, Path source) {
        boolean system = uses.isOfSystem(source);
        warn(
                service,
                mount,
                project.shown(source) + " does not exist, so "
                        + (system ? "it is not mounted" : "the service gets an empty directory")
                        + ". Create it, or correct the path");
        if (!system) {
            vm.get("files").items.add(files.emptyDirectory(mount));
        }
    }

    /** @param root the directory that holds {@code source}, and that may become a volume */
    private void addDirectory(Value vm, Value mount, Path root, Path source, String target, boolean readOnly) {
        String name = volumeOf(root);
        if (uses.canBecomeVolume(root)) {
            translation.boundVolumes.put(
                    translation.name + "-" + name, new Translation.BoundVolume(root, uses.becomesVolume(root)));
        }
        if (!uses.becomesVolume(root)) {
            addHostDirectory(vm, mount, source, target, readOnly);
            return;
        }
        vm.get("volumes")
                .items
                .add(mount.newMap()
                        .put("name", name)
                        .put("path", target)
                        .put("readOnly", readOnly ? true : null)
                        .put("durability", "replicated")
                        .put("shared", uses.needsServer(root) ? true : null)
                        .put(
                                "subpath",
                                source.equals(root)
                                        ? null
                                        : root.relativize(source).toString()));
    }

    private void addHostDirectory(Value vm, Value mount, Path source, String target, boolean readOnly) {
        translation.directories.add(source);
        vm.get("volumes")
                .items
                .add(mount.newMap()
                        .put("folder", source.toString())
                        .put("path", target)
                        .put("readOnly", readOnly ? true : null));
    }

    /** The name does not depend on where the project is checked out, unless the directory lies outside it. */
    private String volumeOf(Path root) {
        String path = root.startsWith(project.directory) ? "/" + project.directory.relativize(root) : root.toString();
        String name = VolumeMount.nameFor(root.startsWith(project.directory) ? "bind" : "host", path);
        return Names.of(name, List.of(), Names.NOT_OF_VOLUMES, MAX_VOLUME - translation.name.length() - 1);
    }

    private void warn(String service, Value mount, String text) {
        project.findings.warn(mount.at, "services." + service + ".volumes", text);
    }
}
