package dev.stardust.ops.compose;

import dev.stardust.chunk.registry.Reference;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.BindWriters;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.DocumentParser;
import dev.stardust.vm.spec.SpecException;
import dev.stardust.vm.spec.VolumeScopes;
import dev.stardust.vm.spec.YamlNode;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** A Compose project as a deployment file, with the images, values and directories that the file needs. */
public final class Translation {
    /** Leaves space for a service's name in the name of a VM. */
    private static final int MAX_PROJECT = 24;

    private static final int MAX_NAME = 40;
    private static final int REPLICA_SUFFIX = 5;
    private static final Pattern MENTIONS_SERVICES = Pattern.compile("(services|include)[\"']?\\s*:");

    final Project project;
    final boolean container;
    final String name;
    final Binds binds;
    final boolean uploaded;
    final BoundVolumeNames volumeNames;
    final DeployedState deployed;
    final Turns turns = new Turns(this);
    final List<ServiceImage> images = new ArrayList<>();
    final List<String> limits = new ArrayList<>();
    final Set<Path> hostPaths = new TreeSet<>();
    final Set<FileCopy> copies = new LinkedHashSet<>();
    final Set<String> externalVolumes = new TreeSet<>();
    final Set<String> anonymousVolumes = new TreeSet<>();
    final Set<String> ownVolumes = new TreeSet<>();
    final Map<String, BoundVolume> boundVolumes = new TreeMap<>();

    /**
     * A bound directory or file that can become a volume.
     *
     * @param used whether the translation mounts the volume instead of the path
     */
    public record BoundVolume(Path path, boolean used) {
        /** A guest fills the volume of a file itself, from the stored copy. */
        public boolean isFile() {
            return Files.isRegularFile(path);
        }
    }

    /** The entry of each service that has at least one replica. */
    final Map<String, String> entries = new LinkedHashMap<>();

    private final Map<String, StoredValue> values = new LinkedHashMap<>();
    private final Value document;
    private final BindWriters writers = new BindWriters();
    private final Map<String, Reference> references = new HashMap<>();

    private Translation(ComposeOptions options, DeployedState deployed) {
        this.deployed = deployed;
        project = new Project(options, own -> deployed.variablesOf(deploymentName(own)));

        binds = new Binds(
                options.binds().volumes(),
                options.binds().kept().stream()
                        .map(path -> project.directory.resolve(path).normalize())
                        .map(path -> (path.startsWith(project.directory) ? project.directory.relativize(path) : path)
                                .toString())
                        .collect(Collectors.toSet()));
        name = deploymentName(project.name);
        container = options.container() == null ? deployed.runsContainers(name) : options.container();
        uploaded = options.uploaded();
        volumeNames = new BoundVolumeNames(name, project.directory);
        Value root = project.root;
        root.tree().forEach(value -> value.used = false);
        project.services()
                .forEach((service, definition) ->
                        project.findings.attempt("services." + service, () -> addEntry(service, definition)));
        ServiceNetworks networks = new ServiceNetworks(this);
        ServiceMounts mounts = new ServiceMounts(this);
        Set<String> jobs = new HashSet<>();
        project.services()
                .values()
                .forEach(service -> service.get("depends_on").map().forEach((other, need) -> {
                    if (need.get("condition").string("").equals("service_completed_successfully")) {
                        jobs.add(other);
                    }
                }));
        List<Value> vms = entries.keySet().stream()
                .map(service -> new ServiceEntry(this, service, jobs.contains(service)).translate(networks, mounts))
                .toList();
        document = root.newMap().put("name", name).put("prefix", true).put("recreate", true);
        extend(document, root);
        if (options.name() == null) {
            ProjectName.storeIn(document, project.name);
        }
        Map<String, Path> replaced = new TreeMap<>();
        boundVolumes.forEach((volume, bound) -> {
            if (bound.used()) {
                replaced.put(volume.substring(name.length() + 1), bound.path());
            }
        });
        binds.storeIn(document, replaced);
        FileCopy.storeIn(document, uploaded ? List.of() : copies);
        if (!anonymousVolumes.isEmpty()) {
            document.put(
                    VolumeScopes.ANONYMOUS_FIELD,
                    root.newList(anonymousVolumes.stream().map(root::newScalar).toList()));
        }
        if (!ownVolumes.isEmpty()) {
            document.put(
                    VolumeScopes.OWN_FIELD,
                    root.newList(ownVolumes.stream().map(root::newScalar).toList()));
        }
        document.put("vms", root.get("services").newList(vms));
        ChosenRuntime.storeIn(document, container);
        List.of("name", "networks", "volumes", "secrets", "configs").forEach(root::get);
        UnusedKeys.report(project.findings, "project", "", root);
        project.findings.throwIfRefused();
        if (vms.isEmpty()) {
            throw root.get("services").error("every service has 0 replicas: give at least one service a replica");
        }
        validate();
        limits.addAll(Turns.limits(entries.keySet(), vms));
    }

    /** Fails with USAGE, and lists the problems that keep the project from being deployed. */
    public static Translation of(ComposeOptions options, DeployedState deployed) {
        return reporting(() -> new Translation(options, deployed));
    }

    /** Translates a project for a new cluster. */
    public static Translation of(ComposeOptions options) {
        return of(options, DeployedState.empty());
    }

    private static <T> T reporting(Supplier<T> step) {
        try {
            return step.get();
        } catch (SpecException e) {
            throw new ClusterException(ErrorCode.USAGE, e.getMessage().replaceAll("[\\p{Cc}&&[^\\n]]", "?"));
        }
    }

    /** Returns whether a text is a Compose file, and not a deployment file. Fails with USAGE if it may be one, but cannot be parsed. */
    public static boolean isCompose(String file, String text) {
        if (!MENTIONS_SERVICES.matcher(text).find()
                || !(reporting(() -> DocumentParser.parseCompose(file, text)) instanceof YamlNode.MapNode map)) {
            return false;
        }
        List<String> keys = map.entries().stream().map(YamlNode.Entry::key).toList();
        return !keys.contains("vms") && (keys.contains("services") || keys.contains("include"));
    }

    private void addEntry(String service, Value definition) {
        Value replicas = ServiceEntry.replicas(definition);
        if (replicas.number(1) == 0) {
            project.findings.warn(replicas.at, "services." + service, "has no replicas, so it is not deployed");
        } else {
            entries.put(
                    service,
                    Names.of(
                            service,
                            project.services().keySet(),
                            Names.NOT_OF_NAMES,
                            MAX_NAME - name.length() - 1 - (ServiceEntry.hasCount(definition) ? REPLICA_SUFFIX : 0)));
        }
    }

    /** Copies the fields under a definition's {@code x-stardust}. Maps are merged, and all else is replaced. */
    static void extend(Value target, Value definition) {
        definition.get("x-stardust").map().forEach((key, value) -> {
            Value own = value.copy();
            own.tree().filter(each -> each.text != null).forEach(Value::retype);
            if (own.entries != null && target.has(key) && target.get(key).entries != null) {
                target.get(key).entries.putAll(own.entries);
            } else {
                target.put(key, own);
            }
        });
    }

    private static String deploymentName(String project) {
        return Names.of(project, List.of(), Names.NOT_OF_NAMES, MAX_PROJECT);
    }

    /** The errors have their positions in the Compose files, and name services instead of entries. */
    private void validate() {
        List<String> services = List.copyOf(entries.keySet());
        DeploymentSpec.of(document.toNode(), i -> "services." + services.get(i))
                .vms()
                .forEach(vm -> writers.add(vm.name(), vm.hypervisor(), vm.rules(), vm.extras()));
    }

    /** The usual name omits the registry, so two references of a project can have the same one. */
    String imageName(Reference reference) {
        String usual = reference.imageName();
        return references.computeIfAbsent(usual, first -> reference).equals(reference)
                ? usual
                : Names.hashed(usual, reference.toString(), MAX_NAME);
    }

    /** Returns a reference to a value that is stored as a secret of this project. */
    Value stored(String key, Value place, boolean directory, StoredValue.Content content) {
        return values.computeIfAbsent(
                        Names.ofSecret(name + "." + key), secret -> new StoredValue(name, key, directory, content))
                .reference(place);
    }

    Value stored(String key, Value text) {
        byte[] bytes = text.string().getBytes(StandardCharsets.UTF_8);
        return stored(key, text, false, () -> bytes);
    }

    /** Returns the deployment file as it is now, with the images' names and the values' versions so far. */
    public String text() {
        return document.yaml();
    }

    /** Returns the same as {@link #text}, as maps, lists and scalars. */
    public Object plain() {
        return document.plain();
    }

    public Collection<StoredValue> values() {
        return values.values();
    }

    public Set<FileCopy> copies() {
        return copies;
    }

    public List<ServiceImage> images() {
        return images;
    }

    /** Returns the directories and files of the host that services mount. Missing ones have to be created as directories. */
    public Set<Path> hostPaths() {
        return hostPaths;
    }

    /**
     * Returns each volume that has replaced a bound path and that this file no longer mounts, with a path at which a service
     * would get the host's files instead.
     *
     * @param existing the names of the cluster's volumes
     */
    public Map<String, Path> abandonedVolumes(Set<String> existing) {
        Set<Path> sources = new TreeSet<>(hostPaths);
        copies.forEach(copy -> sources.add(Path.of(copy.source())));
        Set<String> unused = new TreeSet<>(existing);
        boundVolumes.forEach((volume, bound) -> {
            if (bound.used() && unused.remove(volume)) {
                sources.remove(bound.path());
            } else {
                sources.add(bound.path());
            }
        });
        Map<String, Path> abandoned = new TreeMap<>();
        unused.forEach(volume -> sources.stream()
                .filter(source -> volumeNames.overlaps(volume, source))
                .findFirst()
                .ifPresent(source -> abandoned.put(volume, source)));
        return abandoned;
    }

    /** Whether the options, and not the file, keep a path out of a volume. */
    public boolean isKeptOnHost(Path path) {
        return !binds.volumes()
                || binds.kept().stream()
                        .map(project.directory::resolve)
                        .anyMatch(kept -> kept.startsWith(path) || path.startsWith(kept));
    }

    /** Fails with CONFLICT if two VMs would write to the same files of the host. The node checks this too, in the terms of a deployment file. */
    public void requireSingleWriters() {
        writers.firstConflict().ifPresent(conflict -> {
            boolean converts = !binds.volumes()
                    && boundVolumes.values().stream()
                            .anyMatch(bound -> Path.of(conflict.path()).startsWith(bound.path()));
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    conflict + ". Add ':ro' to a mount that only reads, or ':nolock' if the programs need no locks"
                            + (converts ? ". Or add '--binds volumes', which moves the files to a shared volume" : ""));
        });
    }

    /** Returns the bound paths that can become volumes, by the volume's name. */
    public Map<String, BoundVolume> boundVolumes() {
        return boundVolumes;
    }

    /** Returns the deployment's name. */
    public String name() {
        return name;
    }

    /** Returns the entry of a service, or the name itself if there is no such service. */
    public String entryOf(String service) {
        return entries.getOrDefault(service, service);
    }

    /** Returns the volumes that must exist. */
    public Set<String> externalVolumes() {
        return externalVolumes;
    }

    public List<String> warnings() {
        return project.findings.warnings();
    }

    /** Returns which services cannot migrate or fail over, and why. */
    public List<String> limits() {
        return limits;
    }
}
