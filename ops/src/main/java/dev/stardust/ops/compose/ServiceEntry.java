package dev.stardust.ops.compose;

import dev.stardust.chunk.registry.Reference;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.tools.build.ImageBuild;
import dev.stardust.scheduler.deploy.ApplicationPlan;
import dev.stardust.vm.spec.VmSpec;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Translates one service into an entry of a deployment file. */
final class ServiceEntry {
    /** A VM's kernel and agent need this besides the limit of the service. */
    private static final int KERNEL_MIB = 96;

    private static final int MAX_SEPARATE_SECRETS = 64;
    private static final int LEAST_VM_MIB = 128;
    private static final int LEAST_CONTAINER_MIB = 8;
    private static final int DOCKER_CHECK_S = 30;
    private static final int MAX_CHECK_S = 3_600;
    private static final Map<String, String> CONDITIONS = Map.of(
            "service_started", "started", "service_healthy", "healthy", "service_completed_successfully", "completed");

    private final Translation translation;
    private final Findings findings;
    private final String name;
    private final String path;
    private final Value service;
    private final boolean job;
    private final Value vm;

    /** @param job whether another service waits for this one to complete */
    ServiceEntry(Translation translation, String name, boolean job) {
        this.translation = translation;
        this.name = name;
        this.job = job;
        findings = translation.project.findings;
        path = "services." + name;
        service = translation.project.services().get(name);
        vm = service.newMap().put("name", translation.entries.get(name));
    }

    /** Returns an empty value for a service that does not set the number of its replicas. */
    static Value replicas(Value service) {
        Value scale = service.get("scale");
        return either(service.get("deploy").get("replicas"), scale);
    }

    /** Whether a service has several replicas, or can be scaled without another translation. */
    static boolean isReplicated(Value service) {
        return replicas(service).number(1) > 1 || service.get("x-stardust").has("count");
    }

    /** A count would give a single replica another volume than the service has without it. */
    static boolean hasCount(Value service) {
        return !replicas(service).isEmpty()
                && (replicas(service).number(1) != 1
                        || service.get("volumes")
                                .children()
                                .noneMatch(mount -> mount.get("type").string().equals("volume")));
    }

    Value translate(ServiceNetworks networks, ServiceMounts mounts) {
        Stream.<Runnable>of(
                        this::image,
                        this::size,
                        this::command,
                        this::settings,
                        () -> new ServiceLogging(findings, service.get("logging"), path + ".logging").addTo(vm),
                        () -> new ServiceKernel(translation, service, path).addTo(vm),
                        () -> new ServicePrivileges(translation, service, path).addTo(vm),
                        this::restart,
                        this::dependencies,
                        this::health,
                        () -> networks.addTo(vm, name),
                        () -> mounts.addTo(vm, name),
                        this::omitCountBesideBoundVolume,
                        () -> Translation.extend(vm, service),
                        () -> new ServiceUpdates(translation, service, path).addTo(vm),
                        this::disposableRoot)
                .forEach(step -> findings.attempt(path, step));
        findings.attempt(path, () -> {
            storeVariables();
            reportLimits();
            service.get("profiles");
            UnusedKeys.report(
                    findings,
                    "service",
                    path,
                    service,
                    "build",
                    "healthcheck",
                    "deploy",
                    "deploy.resources",
                    "deploy.resources.limits",
                    "deploy.resources.reservations",
                    "deploy.restart_policy",
                    "deploy.update_config",
                    "deploy.rollback_config");
        });
        return vm;
    }

    /** Extends {@link #hasCount} to the volumes that replace bound paths, which are known only after the mounts. */
    private void omitCountBesideBoundVolume() {
        if (replicas(service).number(1) == 1
                && vm.get("volumes")
                        .children()
                        .anyMatch(mount -> mount.has("name") && !mount.has("shared") && !mount.has("readOnly"))) {
            vm.entries.keySet().removeAll(List.of("count", "spread"));
        }
    }

    /** As in Docker, only the volumes hold data. A service whose {@code x-stardust} asks for more keeps its root in a failover. */
    private void disposableRoot() {
        boolean recreates = vm.get("recreate")
                .flag(translation.project.root.get("x-stardust").get("recreate").flag(true));
        boolean restarts = !vm.get("restart").string("no").matches("no|never") || vm.has("schedule");
        if (recreates
                && restarts
                && Stream.of("restartFrom", "durability", "disks", "persistentMemory")
                        .noneMatch(vm::has)) {
            vm.put("restartFrom", "image");
        }
    }

    private void image() {
        Value image = service.get("image");
        Value policy = service.get("pull_policy");
        String chosen = policy.setting("missing").replace("if_not_present", "missing");
        if (!chosen.matches("missing|always|never|build")) {
            findings.warn(policy.at, path + ".pull_policy", "has no effect: use always, missing, never or build");
            chosen = "missing";
        } else if (chosen.equals("always") && service.has("build")) {
            findings.warn(policy.at, path + ".pull_policy", "has no effect: a service with 'build' is never pulled");
        } else if (chosen.equals("build") && !service.has("build")) {
            findings.warn(policy.at, path + ".pull_policy", "has no effect: the service has no 'build'");
        }
        requireLinux();
        if (image.isEmpty() && !service.has("build")) {
            throw service.error("a service needs 'image' or 'build'");
        }
        Value inCluster;
        try {
            inCluster = image.newScalar(
                    image.isEmpty()
                            ? translation.name + "-" + vm.get("name").text
                            : translation.imageName(Reference.parse(image.string(), "docker.io")));
        } catch (ClusterException e) {
            throw image.error(e.getMessage());
        }
        translation.images.add(new ServiceImage(
                name,
                image.setting(null),
                service.has("build") ? build(service.get("build")) : null,
                chosen,
                inCluster));
        vm.put("image", inCluster).put("freshDisk", true).put("runtime", translation.container ? "container" : null);
    }

    private void requireLinux() {
        Value platform = service.get("platform");
        Value runtime = service.get("runtime");
        if (!platform.setting("linux").matches("linux(/(amd64|x86_64)(/v[1-4])?)?")) {
            findings.refuse(
                    platform.at,
                    path + ".platform",
                    "this cannot work in Stardust: it runs linux/amd64 images. Use such an image");
        }
        if (!runtime.setting("runc").matches("runc|crun")) {
            findings.refuse(
                    runtime.at,
                    path + ".runtime",
                    "this cannot work in Stardust: it has its own runtimes. Use an image that runs without this one");
        }
    }

    private ImageBuild build(Value build) {
        List<String> options = new ArrayList<>();
        Map<String, String> arguments = new LinkedHashMap<>();
        Map<String, String> labels = new LinkedHashMap<>();
        build.get("args").map().forEach((key, value) -> Optional.ofNullable(
                        value.string(translation.project.variable(key)))
                .ifPresent(text -> arguments.put(key, text)));
        build.get("labels").map().forEach((key, value) -> labels.put(key, value.string("")));
        if (!build.get("network").isEmpty()) {
            options.add("--network=" + build.get("network").string());
        }
        Stream.of("no_cache", "pull")
                .filter(key -> build.get(key).flag(false))
                .forEach(key -> options.add("--" + key.replace('_', '-')));
        return new ImageBuild(
                build.get("context").string(translation.project.directory.toString()),
                build.get("dockerfile").setting(null),
                build.get("dockerfile_inline").setting(null),
                arguments,
                labels,
                build.get("target").setting(""),
                options);
    }

    private void size() {
        Value deploy = service.get("deploy");
        String mode = deploy.get("mode").setting("replicated");
        if (!mode.equals("replicated")) {
            findings.warn(
                    deploy.get("mode").at,
                    path + ".deploy.mode",
                    mode.endsWith("-job")
                            ? "has no effect: use 'x-stardust: {job: true}' in the service"
                            : "has no effect: set 'replicas', and 'x-stardust: {placement: {apart: true}}' for one on each host");
        }
        Value replicas = replicas(service);
        vm.put("pruneReplicas", true);
        if (hasCount(service)) {
            vm.put("count", replicas.newScalar(replicas.number(1))).put("spread", true);
        }
        Value limits = deploy.get("resources").get("limits");
        Value memory = either(limits.get("memory"), service.get("mem_limit"));
        Value cpus = either(limits.get("cpus"), service.get("cpus"));
        int limit = Quantities.mib(memory);
        int mib = limit == 0
                ? ApplicationPlan.COMPOSE_MEMORY_MIB
                : translation.container
                        ? Math.max(limit, LEAST_CONTAINER_MIB)
                        : Math.max(limit + KERNEL_MIB, LEAST_VM_MIB);
        vm.put("memory", memory.newScalar(mib + "MiB"))
                .put("cpus", cpus.newScalar(Quantities.cpus(cpus) == 0 ? null : Quantities.cpus(cpus)));
        if (limit > 0
                && !translation.container
                && Stream.of("memory", "runtime").noneMatch(service.get("x-stardust")::has)) {
            vm.put("reservedMemory", memory.newScalar((mib - Math.max(limit, LEAST_CONTAINER_MIB)) + "MiB"));
        }
    }

    private static Value either(Value first, Value second) {
        return first.isEmpty() ? second : first;
    }

    /** An entry point replaces the image's arguments too, as {@code command} does in a deployment file. */
    private void command() {
        Value entrypoint = service.get("entrypoint");
        Value command = service.get("command");
        if (entrypoint.isNull()) {
            vm.put("args", command.isNull() ? null : words(command, command.children()));
        } else {
            Value program = words(entrypoint, entrypoint.list().stream().dropWhile(word -> word.string()
                    .isEmpty()));
            Value arguments = words(entrypoint, command.list().stream());
            if (program.items.isEmpty() && arguments.items.isEmpty()) {
                throw entrypoint.error(
                        "this cannot work in Stardust: an empty 'entrypoint' needs a 'command'. Copy the image's CMD there");
            }
            // A one-off VM replaces only the arguments.
            vm.put("command", program.items.isEmpty() ? arguments : program)
                    .put("args", program.items.isEmpty() ? null : arguments);
        }
        Value environment = service.get("environment");
        Value variables = environment.newMap();
        environment.map().forEach(variables::put);
        vm.put("env", variables.entries.isEmpty() ? null : variables);
    }

    private static Value words(Value place, Stream<Value> words) {
        return place.newList(words.map(word -> word.newPart(word.string())).toList());
    }

    private void settings() {
        Map.of("working_dir", "workdir", "user", "user", "hostname", "hostname", "stop_signal", "stopSignal")
                .entrySet()
                .stream()
                .sorted(Map.Entry.comparingByKey())
                .filter(names -> !service.get(names.getKey()).string("").isEmpty())
                .forEach(names -> vm.put(
                        names.getValue(), service.get(names.getKey()).newScalar(service.get(names.getKey()).text)));
        vm.put("tty", service.get("tty").flag(false) ? true : null)
                .put("stdin", service.get("stdin_open").flag(false) ? true : null)
                .put("readOnly", service.get("read_only").flag(false) ? true : null);
        Value grace = service.get("stop_grace_period");
        vm.put("stopTimeoutS", grace.isEmpty() ? null : grace.newScalar(Quantities.seconds(grace)));
        Value hosts = service.get("extra_hosts").newMap();
        service.get("extra_hosts").map().forEach((host, addresses) -> hosts.put(host, firstAddress(host, addresses)));
        Value labels = service.get("labels").newMap();
        service.get("labels").map().forEach((key, value) -> {
            if (VmSpec.areValidLabels(Map.of(key, value.string("")))) {
                labels.put(key, value.newScalar(value.string("")));
            } else {
                findings.warn(
                        value.at,
                        path + ".labels",
                        "this label is left out: a label needs a name of at most 128 characters without spaces, and a value of one line with at most 255 characters");
            }
        });
        vm.put("hosts", hosts.entries.isEmpty() ? null : hosts).put("labels", labels.entries.isEmpty() ? null : labels);
    }

    /** Returns null for an empty list. */
    private Value firstAddress(String host, Value addresses) {
        List<Value> all = addresses.items == null ? List.of(addresses) : addresses.items;
        if (all.size() > 1) {
            findings.warn(addresses.at, path + ".extra_hosts", "only the first address of " + host + " is used");
        }
        return all.isEmpty() ? null : all.get(0).newScalar(all.get(0).string().replaceAll("[\\[\\]]", ""));
    }

    private void restart() {
        Value restart = service.get("restart");
        Value policy = service.get("deploy").get("restart_policy");
        String chosen =
                restart.setting("no").replaceFirst("^false$", "no").replaceFirst("^on-failure:0$", "on-failure");
        if (!policy.isNull()) {
            int attempts = policy.get("max_attempts").number(0);
            if (attempts > 0 && !policy.get("condition").setting("any").equals("on-failure")) {
                findings.warn(
                        policy.get("max_attempts").at,
                        path + ".deploy.restart_policy.max_attempts",
                        "has no effect: it needs 'condition: on-failure'");
            }
            chosen = switch (policy.get("condition").setting("any")) {
                case "none" -> "no";
                case "any" -> "always";
                case "on-failure" -> "on-failure" + (attempts == 0 ? "" : ":" + attempts);
                default -> throw policy.get("condition").error("expected none, on-failure or any");
            };
        }
        Value own = service.get("x-stardust");
        if ((job || own.has("schedule") || own.get("job").flag(false))
                && !own.has("restart")
                && chosen.matches("on-failure|always|unless-stopped")) {
            chosen = "on-failure:5";
            findings.warn(
                    restart.at,
                    path + ".restart",
                    (job ? "other services wait for this one to complete" : "the service is a job")
                            + ", so it is restarted only after a failure, and at most 5 times");
        }
        vm.put("job", job ? true : null).put("restart", chosen.equals("no") ? null : restart.newScalar(chosen));
    }

    private void dependencies() {
        Value needs = service.get("depends_on").newMap();
        service.get("depends_on").map().forEach((other, need) -> {
            String condition = CONDITIONS.get(need.get("condition").string("service_started"));
            if (condition == null) {
                throw need.error(
                        "expected the condition service_started, service_healthy or service_completed_successfully");
            }
            if (translation.entries.containsKey(other)) {
                needs.put(translation.entries.get(other), need.newScalar(condition));
            }
            need.get("required");
            UnusedKeys.report(findings, "dependency", path + ".depends_on." + other, need);
        });
        vm.put("dependsOn", needs.entries.isEmpty() ? null : needs);
    }

    /** Without a test of its own, a service has its image's. Docker does not restart an unhealthy service. */
    private void health() {
        Value check = service.get("healthcheck");
        List<Value> test = check.get("test").list();
        String form = test.isEmpty() ? "" : test.get(0).string();
        Value health = check.newMap();
        if (form.equals("CMD") && test.size() > 1) {
            health.put("command", words(check.get("test"), test.stream().skip(1)));
        } else if (form.equals("CMD-SHELL") && test.size() > 1) {
            health.put(
                    "command",
                    words(
                            check.get("test"),
                            Stream.concat(
                                    Stream.of(check.newScalar("/bin/sh"), check.newScalar("-c")),
                                    test.stream().skip(1))));
        } else if (!form.isEmpty() && !form.equals("NONE")) {
            throw check.get("test").error("expected a string, or a list of CMD or CMD-SHELL and the command");
        }
        Integer usual = test.isEmpty() ? null : DOCKER_CHECK_S;
        int failures = check.get("retries").number(0);
        health.put("image", test.isEmpty() ? true : null)
                .put("intervalS", seconds(check.get("interval"), usual))
                .put("timeoutS", seconds(check.get("timeout"), usual))
                .put("retries", failures == 0 ? null : failures)
                .put("startPeriodS", seconds(check.get("start_period"), null))
                .put("restart", false);
        boolean own = Stream.of("command", "port", "heartbeat")
                .anyMatch(service.get("x-stardust").get("health")::has);
        vm.put("health", check.get("disable").flag(false) || form.equals("NONE") || own ? null : health);
    }

    private Integer seconds(Value duration, Integer otherwise) {
        int seconds = Quantities.seconds(duration);
        if (seconds > MAX_CHECK_S) {
            findings.warn(duration.at, path + ".healthcheck", "this duration is shortened to 1h, which is the limit");
        }
        return seconds == 0 ? otherwise : Integer.valueOf(Math.min(seconds, MAX_CHECK_S));
    }

    /** Each secret costs a request and space in the VM's entry, so many variables share one. */
    private void storeTogether(Value variables) {
        Map<String, Value> external = new LinkedHashMap<>(variables.map());
        external.values().removeIf(value -> !isExternal(value));
        if (external.size() <= MAX_SEPARATE_SECRETS) {
            return;
        }
        String all = external.entrySet().stream()
                .map(each -> each.getKey() + "=" + each.getValue().string() + "\0")
                .collect(Collectors.joining());
        variables.entries.keySet().removeAll(external.keySet());
        vm.put(
                "envFrom",
                variables
                        .newMap()
                        .put("secret", translation.stored(vm.get("name").text + ".env", variables.newScalar(all)))
                        .put(
                                "names",
                                variables.newList(external.keySet().stream()
                                        .map(variables::newScalar)
                                        .toList())));
    }

    private static boolean isExternal(Value value) {
        return value.template != null && value.text != null && !value.text.isEmpty();
    }

    /** Replaces each value and argument that came from a variable by a reference to a secret. */
    private void storeVariables() {
        storeTogether(vm.get("env"));
        if (vm.get("env").entries != null) {
            vm.get("env").entries.replaceAll((key, value) -> storedIfExternal("env." + key, value));
        }
        Map.of(
                        "command",
                        vm.get("command"),
                        "args",
                        vm.get("args"),
                        "health",
                        vm.get("health").get("command"))
                .entrySet()
                .stream()
                .sorted(Map.Entry.comparingByKey())
                .forEach(field -> {
                    List<Value> words = field.getValue().items;
                    for (int i = 0; words != null && i < words.size(); i++) {
                        words.set(i, storedIfExternal(field.getKey() + "." + (i + 1), words.get(i)));
                    }
                });
    }

    private Value storedIfExternal(String key, Value value) {
        return !isExternal(value)
                ? value
                : value.newMap().put("secret", translation.stored(vm.get("name").text + "." + key, value));
    }

    private void reportPin(Value mount) {
        Path path = Path.of(mount.get("folder").string());
        String kind = mount.has("type") ? "file" : "directory";
        boolean ofProject = path.startsWith(translation.project.directory);
        boolean converts = !translation.binds.volumes()
                && translation.boundVolumes.values().stream()
                        .anyMatch(volume -> path.startsWith(volume.path())
                                || (ofProject && volume.path().startsWith(path)));
        translation.limits.add(name + " cannot migrate or fail over: the " + kind + " "
                + translation.project.shown(path) + " pins it to this host"
                + (converts
                        ? ". To let it move, add '--binds volumes', which copies the " + kind
                                + " into a replicated volume"
                        : "")
                + (mount.has("readOnly") || !ofProject
                        ? ""
                        : ". If it only reads the " + kind + ", add ':ro' to have it copied")
                + (mount.has("readOnly") && !ofProject ? ". It lies outside the project, so it is not copied" : ""));
    }

    private void reportLimits() {
        List<Value> pins = vm.get("volumes")
                .children()
                .filter(mount -> mount.has("folder"))
                .toList();
        if (!pins.isEmpty()) {
            pins.forEach(this::reportPin);
            return;
        }
        if (job || vm.has("schedule")) {
            return;
        }
        if (vm.get("runtime").string("").equals("container")) {
            translation.limits.add(name + " cannot migrate live: it is a container, so a move restarts it");
        }
        if (vm.get("restart").string("no").matches("no|never")) {
            translation.limits.add(name + " cannot fail over: it has no restart policy. Add 'restart: unless-stopped'");
        } else if (vm.get("restartFrom").string("").equals("host")) {
            translation.limits.add(name + " cannot fail over: it has 'restartFrom: host'");
        } else {
            Stream.concat(
                            vm.get("volumes")
                                    .children()
                                    .filter(mount ->
                                            !mount.get("durability").string("").equals("replicated")
                                                    && !mount.get("shared").flag(false))
                                    .map(mount -> "its volume " + mount.get("name").text + " is"),
                            Stream.of("the volumes of its image are")
                                    .filter(text ->
                                            vm.get("imageVolumes").string("").equals("local")))
                    .findFirst()
                    .ifPresent(
                            what -> translation.limits.add(name + " cannot fail over unless " + what + " replicated"));
        }
    }
}
