package dev.stardust.vm.spec;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * A deployment: a name and its VMs, one {@link VmSpec} for each replica.
 *
 * @param vms in the order of the file, at least one, with different names
 * @param update how they are changed; null for all at once
 */
public record DeploymentSpec(String name, List<VmSpec> vms, Update update) {
    /** The most VMs of one deployment. */
    public static final int MAX_VMS = 10_000;

    public DeploymentSpec {
        vms = List.copyOf(vms);
    }

    /** One whose VMs are changed all at once. */
    public DeploymentSpec(String name, List<VmSpec> vms) {
        this(name, vms, null);
    }

    /**
     * Reads YAML, or JSON if {@code fileName} ends in {@code .json}.
     *
     * @param fileName only used in errors
     * @throws SpecException with everything that is wrong; nothing else is thrown
     */
    public static DeploymentSpec parse(String fileName, String text) {
        return parse(fileName, text, Map.of());
    }

    /** As the other, with other numbers for the entries of these names, which must be counted. */
    public static DeploymentSpec parse(String fileName, String text, Map<String, Integer> counts) {
        Map<String, Integer> unused = new TreeMap<>(counts);
        Node document = NodeParser.parse(fileName, text);
        FieldReader.Errors errors = new FieldReader.Errors(fileName);
        FieldReader fields = new FieldReader(errors, "", document);
        String name = fields.requiredText("name", VmFields.NAME, VmFields.NAME_RULE);
        List<Node> groups = fields.list("vms", MAX_VMS);
        String spread = fields.flag("spread", false) ? name : null;
        Update update = Update.read(fields);
        fields.finish();
        if (groups.isEmpty() && !fields.has("vms")) {
            fields.error("vms", "this field is needed: a list of VMs");
        } else if (groups.isEmpty()) {
            fields.error("vms", "at least one VM is needed");
        }
        List<VmSpec> vms = new ArrayList<>();
        Map<String, String> pathOfName = new HashMap<>();
        for (int i = 0; i < groups.size() && vms.size() <= MAX_VMS; i++) {
            String path = "vms[" + i + "]";
            FieldReader group = new FieldReader(errors, path, groups.get(i));
            for (VmSpec vm : VmFields.read(group, name, spread, unused)) {
                String before = pathOfName.putIfAbsent(vm.name(), path);
                if (before != null) {
                    group.error("name", "the name " + vm.name() + " is taken by " + before);
                    break;
                }
                vms.add(vm);
            }
        }
        if (vms.size() > MAX_VMS) {
            fields.error("vms", "at most " + MAX_VMS + " VMs are allowed in one deployment");
        }
        for (String entry : unused.keySet()) {
            List<String> counted = vms.stream()
                    .map(VmSpec::name)
                    .filter(vm -> vm.endsWith("-1"))
                    .map(vm -> vm.replaceFirst("-1$", ""))
                    .filter(other -> !other.equals(entry))
                    .toList();
            fields.error("vms", "there is no entry " + entry + " with a count" + EditDistance.hint(entry, counted));
        }
        errors.throwIfAny();
        return new DeploymentSpec(name, vms, update);
    }
}
