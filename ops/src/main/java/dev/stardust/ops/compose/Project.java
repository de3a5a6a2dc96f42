package dev.stardust.ops.compose;

import dev.stardust.vm.spec.DocumentParser;
import dev.stardust.vm.spec.EditDistance;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/** A Compose project after interpolation, {@code include}, {@code extends}, overrides, profiles and {@code env_file}. */
final class Project {
    private static final int MAX_EXTENDS_DEPTH = 50;
    private static final int MAX_INCLUDES = 100;
    private static final int MAX_COPIED_VALUES = 500_000;
    private static final String PROJECT_NAME = "COMPOSE_PROJECT_NAME";

    final Findings findings;

    /** The directory of the first file. */
    final Path directory;

    final String name;
    final Value root;

    final List<BorrowedMounts> borrowedMounts = new ArrayList<>();
    private final ComposeOptions options;
    private final Interpolation interpolation;
    private final Map<String, String> variables = new HashMap<>();

    /** The files that {@code extends} names. */
    private final Map<Path, Value> extended = new HashMap<>();

    private long copiedValues;

    /**
     * Throws {@link SpecException} for an invalid project.
     *
     * @param provided returns the variables that the cluster provides, for the project's name
     */
    Project(ComposeOptions options, Function<String, Map<String, String>> provided) {
        this(options, provided, new Findings(), null, new ArrayList<>());
        selectServices();
        services().values().forEach(this::readEnvironment);
        services().keySet().forEach(service -> inheritMounts(service, new ArrayList<>()));
    }

    /**
     * Reads and merges the files.
     *
     * @param base the project's directory, or null for that of its first file
     * @param included the files that the whole project has included so far
     */
    private Project(
            ComposeOptions options,
            Function<String, Map<String, String>> provided,
            Findings findings,
            Path base,
            List<Path> included) {
        this.options = options;
        this.findings = findings;
        interpolation = new Interpolation(findings);
        directory = base != null ? base : absolute(options.files().get(0)).getParent();
        readVariables();
        List<Value> files = options.files().stream().map(this::parse).toList();
        name = name(files);
        variables.putAll(provided.apply(name));
        variables.putAll(options.environment());
        variables.put(PROJECT_NAME, name);
        files.forEach(file -> prepare(file, directory));
        options.files().forEach(file -> included.add(absolute(file)));
        Value all = null;
        for (Value own : files) {
            Value file = withIncludes(own, included);
            List.copyOf(file.get("services").map().keySet())
                    .forEach(service -> extend(file, service, new ArrayList<>()));
            all = Overrides.ofFile(all, file);
            Overrides.finish(all);
            all.get("services").map().values().forEach(LongForms::cleanTargets);
        }
        root = all;
    }

    /** Each included project has its own directory and {@code .env}. A file that was included already is skipped. */
    private Value withIncludes(Value file, List<Path> included) {
        Value all = null;
        for (Value entry : file.get("include").list()) {
            List<Path> paths = entry.get("path").children().map(this::existing).toList();
            if (paths.isEmpty() || included.size() > MAX_INCLUDES) {
                throw entry.error("expected the path of a Compose file, and at most " + MAX_INCLUDES + " files in all");
            }
            if (!included.contains(paths.get(0))) {
                ComposeOptions own = new ComposeOptions(
                        paths,
                        options.directory(),
                        variables,
                        entry.get("env_file").children().map(this::existing).toList(),
                        options.profiles(),
                        name,
                        options.container(),
                        options.reader(),
                        options.uploaded());
                Project other = new Project(
                        own,
                        inherited -> Map.of(),
                        findings,
                        entry.has("project_directory") ? Path.of(entry.get("project_directory").text) : null,
                        included);
                other.services().values().stream()
                        .map(service -> service.get("build"))
                        .filter(build -> build.entries != null && !build.has("context"))
                        .forEach(build -> build.put("context", other.directory.toString()));
                other.root.entries.remove("name");
                all = Overrides.ofFile(all, other.root);
            }
            UnusedKeys.report(findings, "include", "include", entry);
        }
        file.entries.remove("include");
        return Overrides.ofFile(all, file);
    }

    /** Gives a service the mounts of those in its {@code volumes_from}, and lets it start after them. */
    private void inheritMounts(String key, List<String> chain) {
        Value service = services().get(key);
        List<Value> sources = service.get("volumes_from").list();
        service.entries.remove("volumes_from");
        chain.add(key);
        for (Value source : sources) {
            String[] parts = source.string().split(":", 2);
            if (parts[0].equals("container") && !services().containsKey(parts[0])) {
                throw source.error(
                        "this cannot work in Stardust: there are no Docker containers. Name a service of this project, or mount an external volume");
            }
            if (!services().containsKey(parts[0])
                    || chain.contains(parts[0])
                    || (parts.length > 1 && !parts[1].matches("ro|rw"))) {
                throw source.error("expected another service of this project, as NAME or NAME:ro, without a cycle");
            }
            inheritMounts(parts[0], new ArrayList<>(chain));
            service.get("depends_on")
                    .entries
                    .putIfAbsent(parts[0], source.newMap().put("condition", "service_started"));
            borrowedMounts.add(new BorrowedMounts(source, service, parts[0]));
            Value mounts = service.has("volumes") ? service.get("volumes") : service.newMap();
            services()
                    .get(parts[0])
                    .get("volumes")
                    .map()
                    .forEach((target, mount) -> mounts.entries.putIfAbsent(
                            target,
                            mount.copy()
                                    .put(StorageUses.OWNER, StorageUses.ownerOf(parts[0], mount))
                                    .put("read_only", (parts.length > 1 && parts[1].equals("ro")) ? true : null)));
            service.put("volumes", mounts);
        }
    }

    Map<String, Value> services() {
        return root.get("services").map();
    }

    /** Returns the top-level definition of a volume, a secret or a config. */
    Value definition(String kind, String key, Value use) {
        Value all = root.get(kind);
        if (!all.map().containsKey(key)) {
            throw use.error(key + " is not defined: add it under the top-level '" + kind + "'"
                    + EditDistance.hint(key, all.map().keySet()));
        }
        return all.get(key);
    }

    /** Returns a variable of the caller or of {@code .env}, or null. */
    String variable(String key) {
        return variables.get(key);
    }

    private Path absolute(Path file) {
        return options.directory().resolve(file).toAbsolutePath().normalize();
    }

    /** Returns a path for messages. */
    String shown(Path file) {
        Path here = absolute(Path.of(""));
        return (file.startsWith(here) && !file.equals(here) ? here.relativize(file) : file).toString();
    }

    private void readVariables() {
        Path usual = directory.resolve(".env");
        Map<String, Value> read = new HashMap<>();
        for (Path file :
                options.envFiles().isEmpty() && Files.isRegularFile(usual) ? List.of(usual) : options.envFiles()) {
            EnvFile.read(shown(file), options.reader().apply(file), interpolation, options.environment()::get, read);
        }
        read.forEach((key, value) -> variables.put(key, value.text));
        variables.putAll(options.environment());
    }

    private Value parse(Path file) {
        return Value.of(
                DocumentParser.parseCompose(shown(file), options.reader().apply(file)));
    }

    private String name(List<Value> files) {
        String chosen = options.name() != null ? options.name() : variables.getOrDefault(PROJECT_NAME, "");
        for (int i = files.size() - 1; i >= 0 && chosen.isEmpty(); i--) {
            Value named = files.get(i).get("name");
            chosen = interpolation.expand(named.string(""), named.at, variables::get);
        }
        String plain = (chosen.isEmpty() ? String.valueOf(directory.getFileName()) : chosen)
                .toLowerCase(Locale.ROOT)
                .replaceAll("[^a-z0-9_-]", "")
                .replaceFirst("^[_-]+", "");
        if (plain.isEmpty()) {
            throw files.get(0).error("the project has no usable name: set 'name' in the file, or pass --name");
        }
        return plain;
    }

    private void prepare(Value file, Path base) {
        interpolation.apply(file, variables::get);
        new LongForms(base, variables.get("HOME"), options.uploaded() ? options.directory() : null, findings)
                .apply(file);
    }

    /** Replaces a service by its merger with the one that it extends, and returns it. */
    private Value extend(Value file, String key, List<Value> chain) {
        Value service = file.get("services").get(key);
        if (!service.has("extends")) {
            return service;
        }
        Value reference = service.get("extends");
        if (chain.contains(service) || chain.size() > MAX_EXTENDS_DEPTH) {
            throw reference.error(
                    "'extends' forms a cycle, or a chain of more than " + MAX_EXTENDS_DEPTH + " services");
        }
        chain.add(service);
        Value other = reference.has("file") ? extendedFile(reference.get("file")) : file;
        String baseName = reference.get("service").string();
        if (!other.get("services").has(baseName)) {
            throw reference.error("cannot extend " + baseName + ": " + other.at.file() + " has no such service");
        }
        Value base = extend(other, baseName, chain).copy();
        copiedValues += base.tree().count();
        if (copiedValues > MAX_COPIED_VALUES) {
            throw reference.error("'extends' copies more than " + MAX_COPIED_VALUES + " values: split the project");
        }
        Overrides.finish(base);
        service.entries.remove("extends");
        Value merged = Overrides.ofService(base, service);
        file.get("services").put(key, merged);
        return merged;
    }

    private Value extendedFile(Value path) {
        return extended.computeIfAbsent(existing(path), file -> {
            Value parsed = parse(file);
            prepare(parsed, file.getParent());
            return parsed;
        });
    }

    /** Returns the regular file that a value names. */
    Path existing(Value path) {
        Path file = Path.of(path.string());
        // A value with the tag !reset has not been checked yet.
        boolean outside = options.uploaded() && !file.normalize().startsWith(options.directory());
        if (outside || !Files.isRegularFile(file) || !Files.isReadable(file)) {
            throw path.error("cannot read the file " + shown(file) + ": check its path and permissions");
        }
        return file;
    }

    private void selectServices() {
        Set<String> active = new HashSet<>(
                options.profiles().isEmpty()
                        ? List.of(variables.getOrDefault("COMPOSE_PROFILES", "").split("\\s*,\\s*", -1))
                        : options.profiles());
        Set<String> all = new HashSet<>(services().keySet());
        if (!all.isEmpty() && !active.contains("*")) {
            services()
                    .values()
                    .removeIf(service -> !service.get("profiles").list().isEmpty()
                            && service.get("profiles")
                                    .children()
                                    .map(Value::string)
                                    .noneMatch(active::contains));
        }
        if (services().isEmpty()) {
            throw root.get("services")
                    .error(
                            all.isEmpty()
                                    ? "the file has no services"
                                    : "every service belongs to a profile: choose one with --profile");
        }
        for (Value service : services().values()) {
            Value needs = service.has("depends_on") ? service.get("depends_on") : service.newMap();
            service.get("links")
                    .list()
                    .forEach(link -> needs.entries.putIfAbsent(
                            link.string().split(":", 2)[0], link.newMap().put("condition", "service_started")));
            needs.map().forEach((other, need) -> {
                if (!services().containsKey(other) && need.get("required").flag(true)) {
                    throw need.error(
                            all.contains(other)
                                    ? "the service " + other
                                            + " belongs to a profile that is not active: choose it with --profile"
                                    : "there is no service " + other + EditDistance.hint(other, all));
                }
            });
            service.put("depends_on", needs);
        }
    }

    /** Merges the files of variables into {@code environment}, and fills in the variables that have no value. */
    private void readEnvironment(Value service) {
        Map<String, Value> own = new LinkedHashMap<>(service.get("environment").map());
        own.replaceAll((key, value) -> value.isNull() ? inherited(key, value) : value.newPart(value.string()));
        Value all = service.has("environment") ? service.get("environment").newMap() : service.newMap();
        UnaryOperator<String> outer =
                key -> variables.containsKey(key) || !own.containsKey(key) ? variables.get(key) : own.get(key).text;
        for (Value file : service.get("env_file").map().values()) {
            String format = file.get("format").setting("");
            if (!format.matches("(raw)?")) {
                throw file.error("there is no such format of an env_file: use 'format: raw', or remove 'format'");
            }
            if (file.get("required").flag(true) || Files.exists(Path.of(file.get("path").text))) {
                Path path = existing(file.get("path"));
                if (format.isEmpty()) {
                    EnvFile.read(shown(path), options.reader().apply(path), interpolation, outer, all.entries);
                } else {
                    EnvFile.readRaw(shown(path), options.reader().apply(path), outer, all.entries);
                }
            }
        }
        all.entries.putAll(own);
        service.put("environment", all).entries.remove("env_file");
    }

    /** Returns a variable of the caller, which is a null value if it is not set. */
    Value inherited(String key, Value place) {
        Value value = place.newScalar(variables.get(key));
        value.template = "";
        return value;
    }
}
