package dev.stardust.ops.compose;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.copy.DirectoryValue;
import dev.stardust.vm.spec.EditDistance;
import dev.stardust.vm.spec.VolumeMount;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Translates the volumes, bind mounts, secrets and configs of a project's services. */
final class ServiceMounts {
    private static final int MAX_VOLUME = 63;
    private static final int READABLE = 0444;
    private static final int PERMISSIONS = 0777;

    private record User(String service, boolean writes) {}

    private final Translation translation;
    private final Project project;
    private final Findings findings;
    private final Map<String, User> users = new HashMap<>();

    ServiceMounts(Translation translation) {
        this.translation = translation;
        project = translation.project;
        findings = project.findings;
    }

    void addTo(Value vm, String name) {
        Value service = project.services().get(name);
        Stream.of("volumes", "files", "tmpfs")
                .forEach(field -> vm.put(field, service.get(field).newList(List.of())));
        String path = "services." + name;
        service.get("volumes")
                .map()
                .values()
                .forEach(mount -> findings.attempt(path + ".volumes", () -> addMount(vm, name, mount)));
        for (String kind : List.of("secrets", "configs")) {
            service.get(kind)
                    .map()
                    .values()
                    .forEach(use -> findings.attempt(path + "." + kind, () -> addFile(vm, path, kind, use)));
        }
        service.get("tmpfs").list().forEach(point -> addTmpfs(vm, point));
        Value shared = service.get("shm_size");
        if (Quantities.mib(shared) > 0) {
            addTmpfs(vm, shared.newScalar("/dev/shm:mode=1777,size=" + Quantities.mib(shared) + "m"));
        }
        Stream.of("volumes", "files", "tmpfs")
                .filter(field -> vm.get(field).items.isEmpty())
                .forEach(vm.entries::remove);
        vm.put("imageVolumes", "replicated");
    }

    /** {@code /run} is in memory already, and a second tmpfs would hide the secrets. */
    private void addTmpfs(Value vm, Value point) {
        if (!point.string().matches("(/var)?/run/?(:.*)?")) {
            vm.get("tmpfs").items.add(point.newScalar(point.string()));
        } else if (point.string().matches(".*[:,](size=.*|ro(,.*)?)")) {
            findings.warn(point.at, "tmpfs", "the options have no effect: /run is always a writable tmpfs");
        }
    }

    private void addMount(Value vm, String service, Value mount) {
        String target = mount.get("target").string();
        boolean readOnly = mount.get("read_only").flag(false);
        switch (mount.get("type").string()) {
            case "volume" -> vm.get("volumes").items.add(volume(vm, service, mount, readOnly));
            case "bind" -> addBind(vm, service, mount, readOnly);
            case "tmpfs" -> {
                Value options = mount.get("tmpfs");
                int mib = Quantities.mib(options.get("size"));
                addTmpfs(
                        vm,
                        mount.newScalar(target + ":mode="
                                + Integer.toOctalString(options.get("mode").mode(01777))
                                + (mib == 0 ? "" : ",size=" + mib + "m") + (readOnly ? ",ro" : "")));
            }
            default -> throw mount.error("this type of mount cannot work in Stardust: use volume, bind or tmpfs");
        }
        UnusedKeys.report(findings, "mount", "services." + service + ".volumes", mount, "bind", "volume", "tmpfs");
    }

    private Value volume(Value vm, String service, Value mount, boolean readOnly) {
        String target = mount.get("target").text;
        String source = mount.get("source").string("");
        Value volume = mount.newMap();
        Value definition = mount.newMap();
        if (source.isEmpty()) {
            // The name that the path would get as a VOLUME of the image.
            volume.put(
                    "name",
                    VolumeMount.nameFor(
                                    translation.name + "-" + vm.get("name").text,
                                    target.startsWith("/") ? target : "/" + target)
                            .substring(translation.name.length() + 1));
        } else {
            definition = definition("volumes", source, mount);
            name(volume, source, definition);
            requireOneWriter(vm, service, source, mount, !readOnly);
        }
        boolean copies = !mount.get("volume").get("nocopy").flag(false);
        volume.put("path", target)
                .put("readOnly", readOnly ? true : null)
                .put("durability", readOnly || Definitions.isExternal(definition) ? null : "replicated")
                .put("populate", (copies && !readOnly) ? true : null);
        Translation.extend(volume, definition);
        if (readOnly) {
            List.of("durability", "dedup").forEach(volume.entries::remove);
        }
        if (!definition.get("driver").string("local").equals("local")) {
            findings.refuse(
                    definition.get("driver").at,
                    "volumes." + source + ".driver",
                    "this cannot work in Stardust: remove it, since volumes are replicated across the hosts");
        }
        UnusedKeys.report(findings, "volume", "volumes." + source, definition);
        return volume;
    }

    private void name(Value volume, String key, Value definition) {
        String own = Definitions.ownName(key, definition);
        if (own == null) {
            volume.put(
                    "name",
                    Names.of(
                                    key,
                                    project.root.get("volumes").map().keySet(),
                                    Names.NOT_OF_VOLUMES,
                                    MAX_VOLUME - translation.name.length() - 1)
                            .replaceFirst("^-", "0"));
            return;
        }
        String name = Names.of(own, List.of(), Names.NOT_OF_VOLUMES, MAX_VOLUME);
        volume.put("name", name).put("prefix", false);
        if (Definitions.isExternal(definition)) {
            translation.externalVolumes.add(name);
        }
    }

    private void requireOneWriter(Value vm, String service, String volume, Value mount, boolean writes) {
        User first = users.putIfAbsent(volume, new User(service, writes));
        if (first != null && !first.service().equals(service) && (writes || first.writes())) {
            throw mount.error(
                    "this cannot work in Stardust: " + first.service() + " and " + service + " share the volume "
                            + volume
                            + ", but a volume with a writer belongs to one VM. Give each service its own volume, or bind one directory of this host in both");
        }
        if (writes && vm.has("count")) {
            if (Definitions.isExternal(definition("volumes", volume, mount))) {
                throw mount.error("this cannot work in Stardust: replicas cannot write to one volume. Mount " + volume
                        + " with ':ro', or remove 'replicas'");
            }
            findings.warn(
                    mount.at,
                    "services." + service + ".volumes",
                    "each replica gets its own volume " + volume
                            + "-N, so the replicas share no files, and do not see those in " + volume);
        }
    }

    private Value definition(String kind, String key, Value use) {
        Value all = project.root.get(kind);
        if (!all.map().containsKey(key)) {
            throw use.error(key + " is not defined: add it under the top-level '" + kind + "'"
                    + EditDistance.hint(key, all.map().keySet()));
        }
        return all.get(key);
    }

    private void addBind(Value vm, String service, Value mount, boolean readOnly) {
        Path source = Path.of(mount.get("source").text);
        boolean creates = mount.get("bind").get("create_host_path").flag(false);
        if (source.toString().matches(".*/(docker|podman|containerd)\\.sock")) {
            throw mount.error(
                    "this cannot work in Stardust: there is no Docker socket. Remove the mount, and configure the service with the names of the others, or use Stardust's API");
        }
        if (source.toString().matches("/(proc|sys|dev)(/.*)?")
                || (Files.exists(source) && !Files.isRegularFile(source) && !Files.isDirectory(source))) {
            throw mount.error(
                    "this cannot work in Stardust: a service cannot use the host's sockets, devices or kernel files. Remove the mount, or run the program on the host");
        }
        if (!Files.exists(source) && (readOnly || !creates)) {
            throw mount.error(project.shown(source) + " does not exist: create it, or correct the path");
        }
        try {
            if (Files.isRegularFile(source) || (readOnly && DirectoryValue.fits(source))) {
                vm.get("files").items.add(copy(vm, service, mount, source, readOnly));
                return;
            }
        } catch (IOException e) {
            throw mount.error("cannot read " + project.shown(source) + ": check the permissions of " + e.getMessage());
        }
        if (readOnly) {
            findings.warn(
                    mount.at,
                    "services." + service + ".volumes",
                    project.shown(source) + " is not copied into the cluster, because it exceeds "
                            + DirectoryValue.LIMITS + ", or has special files");
        }
        translation.directories.add(source);
        vm.get("volumes")
                .items
                .add(mount.newMap()
                        .put("folder", source.toString())
                        .put("path", mount.get("target").text)
                        .put("readOnly", readOnly ? true : null));
    }

    private Value copy(Value vm, String service, Value mount, Path source, boolean readOnly) throws IOException {
        String target = mount.get("target").text;
        String key = vm.get("name").text + ".file" + target.replace('/', '.') + "-"
                + Sha256.of(target).substring(0, 4);
        Value file = mount.newMap().put("path", target);
        if (Files.isDirectory(source)) {
            return file.put("secret", translation.stored(key, mount, true, () -> DirectoryValue.pack(source)));
        }
        if (!readOnly) {
            findings.warn(
                    mount.at,
                    "services." + service + ".volumes",
                    project.shown(source)
                            + " is copied, so what the service writes to it is lost at its next start. Add ':ro' if it only reads the file");
        }
        Map<String, Object> status = Files.readAttributes(source, "unix:mode,uid,gid");
        return owned(
                file.put("secret", storedFile(key, mount.get("source"))),
                (Integer) status.get("mode"),
                (Integer) status.get("uid"),
                (Integer) status.get("gid"));
    }

    private Value storedFile(String key, Value path) {
        Path file = project.existing(path);
        if (file.toFile().length() > DirectoryValue.MAX_BYTES) {
            throw path.error(project.shown(file) + " is too large to copy into the cluster: the limit is "
                    + (DirectoryValue.MAX_BYTES >> 20) + " MiB. Bind its directory, or put it in the image");
        }
        return translation.stored(key, path, false, () -> Files.readAllBytes(file));
    }

    private static Value owned(Value file, int mode, int uid, int gid) {
        return file.put("mode", mode == READABLE ? null : String.format("%04o", mode & PERMISSIONS))
                .put("uid", uid == 0 ? null : uid)
                .put("gid", gid == 0 ? null : gid);
    }

    private void addFile(Value vm, String path, String kind, Value use) {
        String source = use.get("source").string();
        Value definition = definition(kind, source, use);
        String key = kind + "." + source;
        String own = Definitions.ownName(source, definition);
        Value secret;
        if (Definitions.isExternal(definition)) {
            secret = use.newScalar(own);
        } else if (definition.has("file")) {
            secret = storedFile(key, definition.get("file"));
        } else if (definition.has("environment")) {
            Value variable = definition.get("environment");
            if (project.variable(variable.string()) == null) {
                throw variable.error(
                        "the variable " + variable.text + " is not set: set it in the environment or in .env");
            }
            secret = translation.stored(key, project.inherited(variable.text, variable));
        } else if (definition.has("content")) {
            secret = translation.stored(key, definition.get("content"));
        } else {
            throw definition.error(source + " needs 'file', 'environment', 'content' or 'external: true'");
        }
        vm.get("files")
                .items
                .add(owned(
                        use.newMap().put("path", use.get("target").text).put("secret", secret),
                        use.get("mode").mode(READABLE),
                        use.get("uid").number(0),
                        use.get("gid").number(0)));
        UnusedKeys.report(findings, "use", path + "." + kind, use);
        UnusedKeys.report(findings, "file", key, definition);
    }
}
