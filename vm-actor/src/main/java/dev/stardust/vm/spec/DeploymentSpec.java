package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.vm.spec.network.ClusterInterface;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A parsed deployment file: a name and one {@link VmSpec} for each replica.
 *
 * @param vms in file order; at least one, with unique names
 * @param update the rolling update settings; null to change all VMs at once
 * @param prefix the start of the names of its VMs, which the entries of the file omit; may be empty
 * @param networks the cluster networks of the file, apart from those with {@code prefix: false}
 */
public record DeploymentSpec(
        String name,
        List<VmSpec> vms,
        Update update,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String prefix,
        @JsonIgnore VolumeScopes scopes,
        @JsonIgnore Set<String> networks) {
    /** The maximum number of VMs in one deployment. */
    public static final int MAX_VMS = 10_000;

    /** The maximum number of replicas of one entry. */
    public static final int MAX_COUNT = 1_000;

    public DeploymentSpec {
        vms = List.copyOf(vms);
        prefix = prefix == null ? "" : prefix;
        scopes = scopes == null ? VolumeScopes.NONE : scopes;
        networks = networks == null ? Set.of() : Set.copyOf(networks);
    }

    /** Creates a deployment without rolling updates. */
    public DeploymentSpec(String name, List<VmSpec> vms) {
        this(name, vms, null, "", VolumeScopes.NONE, Set.of());
    }

    /**
     * Parses YAML, or JSON if {@code fileName} ends in {@code .json}.
     *
     * @param fileName selects the format and appears in errors; the file is not opened
     * @throws SpecException listing every error; no other exception is thrown
     */
    public static DeploymentSpec parse(String fileName, String text) {
        return parse(fileName, text, Map.of());
    }

    /** Parses a file and overrides the replica count of the entries named in {@code counts}, which must have one unless it is 0. */
    public static DeploymentSpec parse(String fileName, String text, Map<String, Integer> counts) {
        return parse(fileName, text, counts, DeployOverrides.NONE);
    }

    /** Parses a file with the options of a deploy. */
    public static DeploymentSpec parse(
            String fileName, String text, Map<String, Integer> counts, DeployOverrides overrides) {
        FieldReader.Errors errors = new FieldReader.Errors(fileName, null);
        DeploymentSpec spec = read(errors, DocumentParser.parse(fileName, text), counts, overrides);
        errors.throwIfAny();
        return spec;
    }

    /** Parses the JSON file that stands for a request for one new VM, which may ask for free ports. */
    public static DeploymentSpec parseStandalone(String text, DeployOverrides overrides) {
        FieldReader.Errors errors = new FieldReader.Errors("run.json", null);
        DeploymentSpec spec =
                read(errors, DocumentParser.parse("run.json", text), Map.of(), overrides, true, i -> "vms[" + i + "]");
        errors.throwIfAny();
        return spec;
    }

    static DeploymentSpec read(
            FieldReader.Errors errors, YamlNode document, Map<String, Integer> counts, DeployOverrides overrides) {
        return read(errors, document, counts, overrides, false, i -> "vms[" + i + "]");
    }

    private static DeploymentSpec read(
            FieldReader.Errors errors,
            YamlNode document,
            Map<String, Integer> counts,
            DeployOverrides overrides,
            boolean allowsFreePorts,
            IntFunction<String> pathOfEntry) {
        Map<String, Integer> unused = new TreeMap<>(counts);
        FieldReader fields = new FieldReader(errors, "", document);
        String name = fields.requiredText("name", VmFields.NAME, VmFields.NAME_RULE);
        if (overrides.name() != null && VmFields.NAME.matcher(overrides.name()).matches()) {
            name = overrides.name();
        } else if (overrides.name() != null) {
            fields.error("name", "--name must be " + VmFields.NAME_RULE);
        }
        List<YamlNode> groups = fields.list("vms", MAX_VMS);
        boolean spreads = fields.flag("spread", false);
        Update update = Update.read(fields, Update.Field.OF_FILE);
        String network = fields.text("network", null, ClusterInterface.NETWORK, ClusterInterface.NETWORK_RULE);
        FileScope file = new FileScope(
                name,
                fields.flag("prefix", false),
                network,
                spreads,
                fields.flag("recreate", false),
                allowsFreePorts,
                overrides);
        Set<String> anonymous = fields.extension(VolumeScopes.ANONYMOUS_FIELD).stream()
                .map(file.prefix::concat)
                .collect(Collectors.toSet());
        Set<String> own = Set.copyOf(fields.extension(VolumeScopes.OWN_FIELD));
        fields.skipExtensions();
        fields.finish();
        if (groups.isEmpty() && !fields.has("vms")) {
            fields.error("vms", "missing required field: expected a list of VMs");
        } else if (groups.isEmpty()) {
            fields.error("vms", "must list at least one VM");
        }
        List<VmSpec> vms = new ArrayList<>();
        OrderChecks order = new OrderChecks();
        Map<String, String> pathOfName = new HashMap<>();
        for (int i = 0; i < groups.size() && vms.size() <= MAX_VMS; i++) {
            String path = pathOfEntry.apply(i);
            FieldReader group = new FieldReader(errors, path, groups.get(i));
            List<VmSpec> replicas = VmFields.read(group, file, unused).stream()
                    .map(vm -> file.cloned == null ? vm : file.cloned.confined(vm, file.prefix, group))
                    .toList();
            order.add(group, replicas);
            for (VmSpec vm : replicas) {
                String before = pathOfName.putIfAbsent(vm.name(), path);
                if (before != null) {
                    group.error("name", "the name " + vm.name() + " is already used by " + before);
                    break;
                }
                vms.add(vm);
            }
        }
        if (vms.size() > MAX_VMS) {
            fields.error("vms", "a deployment can have at most " + MAX_VMS + " VMs");
        }
        for (int port : file.unusedOverrides()) {
            fields.error("vms", "cannot map port " + port + ": no VM of the file publishes it");
        }
        for (String entry : unused.keySet()) {
            List<String> counted = vms.stream()
                    .filter(vm -> !vm.name().equals(vm.replicaGroup()))
                    .map(vm -> vm.replicaGroup().substring(file.prefix.length()))
                    .distinct()
                    .filter(other -> !other.equals(entry))
                    .toList();
            fields.error(
                    "vms",
                    "cannot scale " + entry + ": no entry of that name has a 'count' field"
                            + EditDistance.hint(entry, counted));
        }
        order.check(
                counts.keySet().stream().filter(entry -> counts.get(entry) == 0).collect(Collectors.toSet()));
        requireSurgeNames(fields, vms, update, pathOfName.keySet());
        List<VmSpec> served = file.servers.addedTo(vms, fields);
        if (served.size() == vms.size()
                && !order.isOrdered()
                && (update == null || (update.canary() == null && update.surge() == null))) {
            // Otherwise the VMs that an earlier release has deployed from this file would count as changed.
            vms.replaceAll(vm -> vm.toBuilder()
                    .rules(vm.rules().toBuilder().startup(null).build())
                    .build());
        }
        return new DeploymentSpec(
                name,
                served.size() == vms.size() ? vms : served,
                update,
                file.prefix,
                new VolumeScopes(file.externalVolumes, anonymous, own),
                file.ownNetworks);
    }

    /** Returns the most extra replicas that an update or a rollback gives a VM's entry. */
    private static int surgeOf(RunPolicy vm, Update ofFile) {
        return Stream.of(vm.updateConfig(), vm.rollbackConfig(), vm.has(Startup.Role.REPLICA) ? ofFile : null)
                .filter(update -> update != null && update.surge() != null)
                .mapToInt(Update::surge)
                .max()
                .orElse(0);
    }

    private static void requireSurgeNames(FieldReader file, List<VmSpec> vms, Update update, Set<String> taken) {
        vms.stream()
                .collect(Collectors.groupingBy(VmSpec::replicaGroup, LinkedHashMap::new, Collectors.toList()))
                .entrySet()
                .stream()
                .flatMap(group -> IntStream.rangeClosed(
                                1,
                                Math.min(
                                        surgeOf(group.getValue().get(0).rules(), update),
                                        group.getValue().size()))
                        .mapToObj(number -> Startup.surgeName(group.getKey(), number)))
                .filter(name -> name.length() > VmFields.MAX_NAME_LENGTH || taken.contains(name))
                .findFirst()
                .ifPresent(name -> file.error(
                        "update", "'surge' needs the name " + name + ", which is taken or too long: rename the entry"));
    }

    /**
     * Validates a file that was translated from another format.
     *
     * @throws SpecException with the positions of the document's nodes
     */
    public static DeploymentSpec of(YamlNode document, IntFunction<String> pathOfEntry) {
        FieldReader.Errors errors = new FieldReader.Errors(document.at().file(), null);
        DeploymentSpec spec = read(errors, document, Map.of(), DeployOverrides.NONE, false, pathOfEntry);
        errors.throwIfAny();
        return spec;
    }
}
